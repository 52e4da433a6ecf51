name: Feature request
description: Something that you cannot do with Pinyon, or only with difficulty.
labels: [enhancement]
body:
  - type: markdown
    attributes:
      value: Durable storage, queues, streams, search and consensus are not goals of Pinyon.
  - type: textarea
    id: problem
    attributes:
      label: What are you trying to do?
      description: Describe the application and your current workaround.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: What would help?
      description: If another cache solves this well, name it.
