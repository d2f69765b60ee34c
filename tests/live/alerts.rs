//! Real Nomad, Prometheus and Alertmanager: one incident pages once.
