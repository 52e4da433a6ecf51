- name: Overview
  href: README.md
- name: Start
  items:
    - name: .NET
      href: start/dotnet.md
    - name: Server
      href: start/server.md
    - name: Tutorial
      href: start/tutorial.md
- name: Concepts
  items:
    - name: How Pinyon works
      href: concepts/how-it-works.md
    - name: Guarantees
      href: concepts/guarantees.md
    - name: Comparison
      href: concepts/comparison.md
    - name: Performance
      href: concepts/performance.md
    - name: How Pinyon is tested
      href: concepts/testing.md
- name: .NET
  items:
    - name: HybridCache
      href: dotnet/hybridcache.md
    - name: Embed a cluster
      href: dotnet/embedding.md
    - name: Use servers
      href: dotnet/client.md
    - name: Hosting
      href: dotnet/hosting.md
    - name: Fail-safe
      href: dotnet/fail-safe.md
    - name: Serialization
      href: dotnet/serialization.md
    - name: EF Core
      href: dotnet/efcore.md
    - name: PostgreSQL changes
      href: dotnet/postgresql.md
    - name: Sessions and output caching
      href: dotnet/aspnetcore.md
    - name: FusionCache
      href: dotnet/fusioncache.md
    - name: Cache groups
      href: dotnet/groups.md
    - name: Group options
      href: dotnet/group-options.md
    - name: Typed groups
      href: dotnet/typed-groups.md
    - name: Atomic updates
      href: dotnet/updates.md
    - name: Testing
      href: dotnet/testing.md
- name: Server
  items:
    - name: Redis clients
      href: server/redis.md
    - name: REST and gRPC
      href: server/rest-and-grpc.md
    - name: Origins
      href: server/origins.md
    - name: The pinyon command
      href: server/cli.md
- name: Operate
  items:
    - name: Production checklist
      href: operate/checklist.md
    - name: Secure a cluster
      href: operate/security.md
    - name: Deploy servers
      href: operate/deploy.md
    - name: Size a cluster
      href: operate/sizing.md
    - name: Run a cluster
      href: operate/cluster.md
    - name: Upgrade or import without persistence
      href: operate/without-persistence.md
    - name: Monitor a cluster
      href: operate/monitoring.md
    - name: Analyze misses, memory and stale values
      href: operate/analysis.md
    - name: Troubleshooting
      href: operate/troubleshooting.md
- name: Reference
  items:
    - name: Configuration
      href: reference/configuration.md
    - name: .NET configuration and behavior
      href: reference/dotnet.md
    - name: API reference
      href: reference/api.md
    - name: Limits
      href: reference/limits.md
    - name: Edge cases
      href: reference/edge-cases.md
    - name: Security reference
      href: reference/security.md
    - name: Telemetry
      href: reference/telemetry.md
    - name: Redis protocol
      href: reference/resp.md
    - name: REST API
      href: reference/rest.md
    - name: gRPC API
      href: reference/grpc.md
    - name: HTTP port
      href: reference/http.md
    - name: Benchmarks
      href: reference/benchmarks.md
    - name: Benchmark details
      href: reference/benchmark-details.md
    - name: Glossary
      href: reference/glossary.md
    - name: The five designs
      href: reference/compatibility/README.md
    - name: Changelog
      href: ../CHANGELOG.md
- name: Internals
  items:
    - name: Architecture
      href: ../ARCHITECTURE.md
    - name: Routing
      href: internals/routing.md
    - name: Cluster views
      href: internals/views.md
    - name: Gossip
      href: internals/gossip.md
    - name: Consistency rules
      href: internals/consistency.md
    - name: The near cache
      href: internals/near-cache.md
    - name: Replication
      href: internals/replication.md
    - name: Fallback nodes
      href: internals/fallback.md
    - name: Returns
      href: internals/returns.md
    - name: Slot migration
      href: internals/migration.md
    - name: Updates, procedures and scans
      href: internals/updates.md
    - name: Scheduling
      href: internals/scheduling.md
    - name: Forwarding in shared frames
      href: internals/forwarding.md
    - name: Distributed transactions
      href: internals/transactions.md
    - name: The store
      href: internals/store.md
    - name: Eviction
      href: internals/eviction.md
    - name: The peer protocol
      href: internals/peer-protocol.md
    - name: Internal resource limits
      href: internals/resource-limits.md
    - name: The simulation
      href: internals/simulation.md
    - name: Stress tests and assertions
      href: internals/stress-tests.md
    - name: Design decisions
      href: internals/decisions/README.md
    - name: Release checklist
      href: internals/releasing.md
    - name: Contributing to Pinyon
      href: ../CONTRIBUTING.md
