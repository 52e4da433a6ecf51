- name: Overview
  href: README.md
- name: Start
  items:
    - name: Server
      href: start/server.md
    - name: .NET
      href: start/dotnet.md
    - name: Tutorial
      href: ../samples/Shop/README.md
- name: The five designs
  items:
    - name: Overview
      href: reference/compatibility/README.md
    - name: SDCS
      href: reference/compatibility/sdcs.md
    - name: GeeCache
      href: reference/compatibility/geecache.md
    - name: The Python cache
      href: reference/compatibility/python-cache.md
    - name: LRUcache
      href: reference/compatibility/lrucache.md
    - name: springcache
      href: reference/compatibility/springcache.md
- name: How it works, and when not to use it
  items:
    - name: How Pinyon works
      href: concepts/how-it-works.md
    - name: Comparison with other caches
      href: concepts/comparison.md
    - name: How Pinyon is tested
      href: concepts/testing.md
- name: Guarantees and failures
  items:
    - name: Guarantees
      href: concepts/guarantees.md
    - name: Edge cases
      href: reference/edge-cases.md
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
    - name: Changelog
      href: ../CHANGELOG.md
- name: Internals
  items:
    - name: Architecture
      href: ../ARCHITECTURE.md
    - name: Ownership
      href: internals/ownership.md
    - name: Consistency
      href: internals/consistency.md
    - name: Storage and scheduling
      href: internals/storage.md
    - name: The peer protocol
      href: internals/peer-protocol.md
    - name: Design decisions
      href: internals/decisions.md
    - name: Contributing to Pinyon
      href: ../CONTRIBUTING.md
