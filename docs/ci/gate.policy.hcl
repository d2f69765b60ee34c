# The ACL policy for gate.sh, which is superseded. `raftscope doctor --live --wait` needs only wait.policy.hcl.
# Name the namespaces that the pipeline deploys to.
namespace "prod" {
  # `list-jobs` is needed only to find a job that is given without its namespace.
  capabilities = ["read-job", "list-jobs"]
}

# A backup holds every secret of the cluster. Before Nomad 1.11.3, only a management token can take one.
operator {
  capabilities = ["snapshot-save"]
}
