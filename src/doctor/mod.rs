//! What is wrong with jobs, nodes and the cluster.
