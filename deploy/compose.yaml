# A three-node cluster that serves HTTP on ports 9527 to 9529, gRPC on ports 9627 to 9629, and the Redis protocol on
# ports 9727 to 9729. The profile selects the membership provider: "dns" (the default, set in .env), "gossip" or "etcd".
# Run only one profile at a time. The node settings are in node.yaml. See docs/operate/deploy.md.
x-build: &build {context: .., dockerfile: Dockerfile}

x-dns: &dns
  extends: {file: node.yaml, service: node}
  profiles: [dns]
  environment: {PINYON__DNS: "members:7946"}
  networks: {default: {aliases: [members]}}

x-gossip: &gossip
  extends: {file: node.yaml, service: node}
  profiles: [gossip]
  environment: {PINYON__SEEDS: "gossip-node1:7946,gossip-node2:7946,gossip-node3:7946"}

x-etcd: &etcd
  extends: {file: node.yaml, service: node}
  profiles: [etcd]
  environment: {PINYON__ETCD__ENDPOINTS: "http://etcd:2379"}
  depends_on: [etcd]

services:
  node1:
    <<: *dns
    build: *build
    hostname: node1
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9527:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9627:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9727:6379"
  node2:
    <<: *dns
    hostname: node2
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9528:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9628:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9728:6379"
  node3:
    <<: *dns
    hostname: node3
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9529:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9629:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9729:6379"

  gossip-node1:
    <<: *gossip
    build: *build
    hostname: node1
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9527:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9627:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9727:6379"
  gossip-node2:
    <<: *gossip
    hostname: node2
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9528:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9628:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9728:6379"
  gossip-node3:
    <<: *gossip
    hostname: node3
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9529:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9629:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9729:6379"

  etcd-node1:
    <<: *etcd
    build: *build
    hostname: node1
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9527:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9627:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9727:6379"
  etcd-node2:
    <<: *etcd
    hostname: node2
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9528:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9628:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9728:6379"
  etcd-node3:
    <<: *etcd
    hostname: node3
    ports:
      - "${PINYON_PUBLISH:-127.0.0.1}:9529:8000"
      - "${PINYON_PUBLISH:-127.0.0.1}:9629:8001"
      - "${PINYON_PUBLISH:-127.0.0.1}:9729:6379"

  # etcd needs no persistent storage, because the members register again if etcd loses its data.
  etcd:
    profiles: [etcd]
    image: pinyon-etcd
    pull_policy: never
    build: {context: etcd, dockerfile: Containerfile}
    command:
      - etcd
      - --data-dir=/data/etcd
      - --listen-client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://etcd:2379
    user: "65532:65532"
    tmpfs: ["/data:mode=1777"]
    restart: on-failure
    mem_limit: 512m
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]

volumes:
  secret:
