# The service definition that all nodes in compose.yaml share, regardless of their membership provider.
services:
  node:
    image: pinyon
    pull_policy: never
    environment:
      PINYON__GRPC: 0.0.0.0:8001
      PINYON__PEER_ENDPOINT: 0.0.0.0:7946
      PINYON__PEER_SECRET_FILE: /var/lib/pinyon/secret
      PINYON__GENERATE_SECRET: "on"
      PINYON__MEMORY_BYTES: 256MB
      # A starting node serves only after it has reached a majority of the three nodes.
      PINYON__MIN_MEMBERS: "2"
    # The container engine's DNS server can start after the first container. With the default timeout, a lost query
    # would delay the node's startup by 5 s.
    dns_opt: ["timeout:1"]
    volumes:
      - secret:/var/lib/pinyon
    healthcheck:
      test: [CMD, pinyon-server, --health]
      interval: 5s
      timeout: 4s
      start_period: 10s
    restart: on-failure
    # 1 s for each 4 MB of cache memory to migrate, plus --migration-timeout, --drain-timeout and 5 s.
    stop_grace_period: 104s
    # The cache memory, plus 128 MB for the process, plus headroom for large requests and messages.
    mem_limit: 768m
    # Each blocking load uses a thread.
    pids_limit: 2048
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]

volumes:
  secret:
