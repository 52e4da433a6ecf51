name: Bug report
description: Pinyon behaves differently from its documentation.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, as SECURITY.md describes. Remove secrets and private keys from all output.
  - type: textarea
    id: behavior
    attributes:
      label: What happened, and what did you expect?
      description: Include the code or commands that reproduce it.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Version and platform
      placeholder: 0.1.0, Linux x64, Kubernetes
    validations:
      required: true
  - type: textarea
    id: cluster
    attributes:
      label: Cluster
      description: Servers or embedded nodes, how many, and their settings. Was a node starting, stopping or unreachable?
    validations:
      required: true
  - type: textarea
    id: diagnostics
    attributes:
      label: Logs, and the output of "pinyon doctor"
      render: text
