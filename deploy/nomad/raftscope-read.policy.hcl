# All that `raftscope --live` can use. It changes nothing, and cannot read the content of a variable.
# docs/evidence.md says what it exposes.
#
#   nomad acl policy apply raftscope-read raftscope-read.policy.hcl
#   nomad acl token create -name raftscope -policy raftscope-read

namespace "*" {
  policy = "read"

  # Only --task-logs needs this.
  capabilities = ["read-logs"]

  variables {
    path "*" {
      capabilities = ["list"]
    }
  }
}

node {
  policy = "read"
}

node_pool "*" {
  policy = "read"
}

operator {
  policy = "read"
}

plugin {
  policy = "read"
}
