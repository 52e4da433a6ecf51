# What every node of compose.yaml is, however it finds the others.
services:
  node:
    image: pinyon
    pull_policy: never
    environment:
      PINYON__PEER_ENDPOINT: 0.0.0.0:7946
      PINYON__PEER_SECRET_FILE: /var/lib/pinyon/secret
      PINYON__GENERATE_SECRET: "on"
      PINYON__MEMORY_BYTES: 256MB
      # Every entry is on two nodes, so one that is killed takes nothing with it.
      PINYON__GROUPS: default;replicas=1
    # The engine's name server may start after the first container: a lost question would cost it 5 s.
    dns_opt: ["timeout:1"]
    volumes:
      - secret:/var/lib/pinyon
    healthcheck:
      test: [CMD, pinyon-server, --health]
      interval: 5s
      timeout: 4s
      start_period: 10s
    restart: on-failure
    # --migration-timeout and --drain-timeout, and 5 s more.
    stop_grace_period: 40s
    # PINYON__MEMORY_BYTES, 128 MB for the process, and room for large requests and messages.
    mem_limit: 768m
    # Up to 1,000 lanes have a thread each, and so do loads that block.
    pids_limit: 2048
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]

volumes:
  secret:
