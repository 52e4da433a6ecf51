using System.Net;
using Pinyon.AspNetCore.Configuration;
using Pinyon.KeyEvents;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration;

/// <summary>The validated configuration of the server. <see cref="Settings"/> documents each setting.</summary>
internal sealed class ServerOptions
{
    /// <summary>The arguments and the environment from which these options were read.</summary>
    public required ConfigurationInput Input { get; init; }

    /// <inheritdoc cref="SettingSources.Files"/>
    public required IReadOnlyList<string> Files { get; init; }

    /// <summary>The unparsed value of each flag except the groups, to find changes. It can contain secrets.</summary>
    public required IReadOnlyDictionary<string, string> SettingTexts { get; init; }

    /// <summary>The options of the cache node, which are the same as in an application that embeds one.</summary>
    public required PinyonOptions Node { get; init; }

    /// <summary>
    /// The cache groups that are defined in the configuration, each with the origin from which it loads missing keys.
    /// </summary>
    public required IReadOnlyList<ConfiguredGroup> Groups { get; init; }

    /// <summary>
    /// The full path of the members file to watch, or null. <see cref="Node"/> has its initial members.
    /// </summary>
    public required string? MembersFile { get; init; }

    /// <summary>
    /// The names of the members that are expected to join, from the springcache-compatible <c>--peer</c> flag. The node
    /// opens its client ports when all of them have joined.
    /// </summary>
    public required IReadOnlyList<string> ExpectedMembers { get; init; }

    /// <summary>The endpoint for HTTP clients.</summary>
    public required BindAddress Http { get; init; }

    /// <summary>The endpoint for gRPC clients, or null.</summary>
    public required BindAddress? Grpc { get; init; }

    /// <summary>The endpoint for Redis clients, or null.</summary>
    public required BindAddress? Resp { get; init; }

    /// <summary>The endpoint for Redis Cluster clients, or null.</summary>
    public required BindAddress? RespCluster { get; init; }

    /// <summary>The address at which clients reach <see cref="RespCluster"/>, or null to derive it.</summary>
    public required HostPort? RespClusterAdvertise { get; init; }

    /// <summary>Whether the node serves the Redis protocol on any port.</summary>
    public bool HasRespPort => Resp is not null || RespCluster is not null;

    /// <summary>Whether the node runs the Lua scripts of Redis clients.</summary>
    public bool RunsScripts { get; init; }

    /// <summary>The keyspace notifications to turn on, or null to adopt the setting of the other members.</summary>
    public KeyspaceEventClasses? KeyspaceEvents { get; init; }

    /// <summary>The endpoint for other members, or null if the peer port stays closed.</summary>
    public BindAddress? Peer => Node.PeerEndpoint is { } peer ? new(peer.Address, peer.Port) : null;

    /// <summary>
    /// Whether the peer port refuses public addresses. An explicit <c>--insecure-peers</c> admits them, because pods
    /// can have global IPv6 addresses.
    /// </summary>
    public bool RefusesPublicPeers { get; init; }

    /// <summary>Whether the node uses gRPC with the members that use it too.</summary>
    public bool UsesGrpcWithPeers { get; init; }

    /// <summary>The additional endpoint that serves only GeeCache's API, or null.</summary>
    public required BindAddress? ApiPort { get; init; }

    /// <summary>The first client endpoint that does not have a loopback address, or null.</summary>
    public BindAddress? ExposedEndpoint => Array.Find(
        [Http, ApiPort, Grpc, Resp, RespCluster], each => each is { } used && !IPAddress.IsLoopback(used.Address));

    /// <summary>Whether the server accepts clients from a network without tokens.</summary>
    public bool HasOpenAccess => ExposedEndpoint is not null && HttpSecurity.TokensFile is null;

    /// <summary>The warning about <see cref="HasOpenAccess"/>, or null.</summary>
    public string? OpenAccessWarning => HasOpenAccess
        ? $"Anyone who reaches this node {(HttpSecurity.RefusesPublicClients ? "from a private network " : "")}can "
            + "read, change and clear the cache, because it listens on a network address without --tokens."
        : null;

    public required CompatibilityApiOptions CompatibilityApis { get; init; }

    public required HttpSecurity HttpSecurity { get; init; }

    /// <summary>Whether the node reads commands from its terminal.</summary>
    public required bool IsInteractive { get; init; }

    /// <summary>Whether to test the loaders and exit instead of starting a node.</summary>
    public required bool IsCheckOnly { get; init; }

    public required int MaxConnections { get; init; }

    /// <summary>The file descriptors that all origins share, including those that a reload adds.</summary>
    public int OriginDescriptors =>
        FileDescriptorBudget.GetClientConnections(Input.MaxDescriptors, loaderFiles: 0) - MaxConnections;

    public required long MaxBodyBytes { get; init; }

    /// <summary>How long shutdown waits for in-flight requests.</summary>
    public required TimeSpan DrainTimeout { get; init; }

    /// <summary>Whether log lines are JSON objects instead of text.</summary>
    public required bool LogsJson { get; init; }

    public required LogLevel LogLevel { get; init; }

    /// <summary>The OpenTelemetry collector, or null if telemetry is not exported.</summary>
    public required OtlpOptions? Otlp { get; init; }

    /// <summary>Warnings to log at startup about valid settings that may not do what the user expects.</summary>
    public required IReadOnlyList<string> Warnings { get; init; }

    /// <inheritdoc cref="CompatibilityFlags.Translation"/>
    public required string? Translation { get; init; }
}
