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
      href: designs/README.md
    - name: SDCS
      href: designs/sdcs.md
    - name: GeeCache
      href: designs/geecache.md
    - name: The Python cache
      href: designs/python-cache.md
    - name: LRUcache
      href: designs/lrucache.md
    - name: springcache
      href: designs/springcache.md
- name: How it works, and when not to use it
  items:
    - name: How Pinyon works
      href: concepts/how-it-works.md
    - name: Comparison with other caches
      href: concepts/comparison.md
- name: Guarantees and failures
  items:
    - name: Guarantees
      href: concepts/guarantees.md
    - name: Failures
      href: concepts/failures.md
- name: .NET
  items:
    - name: Cache groups
      href: dotnet/groups.md
    - name: Configure a group
      href: dotnet/group-options.md
    - name: Bytes, counters and loader classes
      href: dotnet/bytes.md
    - name: HybridCache
      href: dotnet/hybridcache.md
    - name: Serialize cached types
      href: dotnet/cached-types.md
    - name: Switch from another HybridCache
      href: dotnet/switching.md
    - name: EF Core
      href: dotnet/efcore.md
    - name: EF Core with PostgreSQL
      href: dotnet/efcore-postgresql.md
    - name: EF Core's rules and limits
      href: dotnet/efcore-reference.md
    - name: Connect the instances
      href: dotnet/connecting.md
    - name: Use servers
      href: dotnet/clients.md
    - name: Hosts and platforms
      href: dotnet/hosts.md
    - name: Sessions, output caching and FusionCache
      href: dotnet/aspnetcore.md
    - name: Testing
      href: dotnet/testing.md
- name: Server
  items:
    - name: Load from a web service
      href: server/origins.md
    - name: Load from files, S3 and SQL
      href: server/files-and-sql.md
    - name: Cache downloads and builds
      href: server/downloads.md
    - name: HTTP
      href: server/http.md
    - name: HTTP errors, paths and collections
      href: server/http-reference.md
    - name: gRPC
      href: server/grpc.md
    - name: Redis clients
      href: server/redis.md
    - name: Redis commands
      href: server/redis-commands.md
    - name: Redis pipelines, transactions and scripts
      href: server/redis-features.md
    - name: Redis tags, read-through and cluster mode
      href: server/redis-extensions.md
    - name: Redis differences in detail
      href: server/redis-reference.md
    - name: The pinyon command
      href: server/cli.md
- name: Operate
  items:
    - name: Checklist and deployment
      href: operate/deploy.md
    - name: Run and upgrade a cluster
      href: operate/cluster.md
    - name: Upgrade or import without persistence
      href: operate/without-persistence.md
    - name: Secure a cluster
      href: operate/security.md
    - name: Size a cluster
      href: operate/sizing.md
    - name: Monitor a cluster
      href: operate/monitoring.md
    - name: Troubleshooting
      href: operate/troubleshooting.md
- name: Reference
  items:
    - name: Settings and limits
      href: reference/configuration.md
    - name: Telemetry
      href: reference/telemetry.md
    - name: Benchmarks
      href: reference/benchmarks.md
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
    - name: Failure cases in detail
      href: internals/failure-cases.md
    - name: Design decisions
      href: internals/decisions.md
    - name: Contributing to Pinyon
      href: ../CONTRIBUTING.md
    - name: Testing Pinyon
      href: ../tests/README.md
