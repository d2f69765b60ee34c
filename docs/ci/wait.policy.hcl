# The ACL policy for `raftscope doctor --live --wait`. Name the namespaces that the pipeline deploys to.
# It shows the jobs of those namespaces with their environments and templates, and changes nothing.
namespace "prod" {
  capabilities = ["list-jobs", "read-job"]
}

# This shows whether a pool may hold back a batch job on purpose.
node_pool "*" {
  policy = "read"
}
