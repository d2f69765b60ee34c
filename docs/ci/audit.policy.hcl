# The ACL policy for `raftscope audit --live`. It changes nothing.
# `list-jobs` gives the counts of children. `read-job` adds the counts of allocations, and also shows every job with its
# environment and its templates.
namespace "*" {
  capabilities = ["list-jobs", "read-job"]
}
