//! Prometheus metrics: open incidents, what each job wants and has, and the health of the follower.
