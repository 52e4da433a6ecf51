# A three-node cluster for `docker-compose up`, like the "dns" profile of deploy/compose.yaml, but with gRPC between
# the nodes, as in SDCS. The node settings are in deploy/node.yaml.
x-node: &node
  extends: {file: deploy/node.yaml, service: node}
  environment: {PINYON__DNS: "members:7946", PINYON__PEER_TRANSPORT: grpc}
  networks: {default: {aliases: [members]}}

services:
  node1:
    <<: *node
    build: {context: ., dockerfile: Dockerfile}
    hostname: node1
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9527:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9627:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9727:6379"
  node2:
    <<: *node
    hostname: node2
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9528:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9628:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9728:6379"
  node3:
    <<: *node
    hostname: node3
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9529:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9629:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9729:6379"

volumes:
  secret:
