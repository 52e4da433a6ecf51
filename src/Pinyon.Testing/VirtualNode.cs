using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Configuration;
using Pinyon.Testing.InProcess;

namespace Pinyon.Testing;

/// <summary>
/// One application instance in a <see cref="VirtualCluster"/>, with its own service provider and Pinyon node.
/// </summary>
public sealed class VirtualNode
{
    private const long DefaultMemoryBytes = 32 << 20;

    private readonly ServiceProvider _services;

    internal VirtualNode(
        string name,
        ManualTimeProvider time,
        InProcessTransport network,
        ClientNodeOptions? client,
        Action<PinyonBuilder> configure)
    {
        Client = client;
        Member = new Member(name, $"{name}.test:7946");
        Members = new MutableMembership([Member]);
        Clock = new NodeTimeProvider(time);
        IServiceCollection services = new ServiceCollection().AddLogging();
        configure(services.AddPinyon(static options => options.MemoryBytes = DefaultMemoryBytes));
        services.AddSingleton<TimeProvider>(Clock)
            .PostConfigure<PinyonOptions>(options => ApplyTestSettings(options, network));
        _services = services.BuildServiceProvider(validateScopes: true);
        if (_services.GetServices<NodeServiceKey>().Any(static key => key.Value is not null))
        {
            throw new NotSupportedException(
                "VirtualCluster does not support keyed nodes. Call AddPinyon without a key.");
        }

        // Resolve the options now, so that ApplyTestSettings runs and copies the node's configured weight and zone
        // into the Member property before the cluster reads that property.
        _ = _services.GetRequiredService<IOptionsMonitor<PinyonOptions>>().CurrentValue;
    }

    /// <summary>The node's member name in the cluster: <c>node1</c>, <c>node2</c> and so on.</summary>
    public string Name => Member.Name;

    /// <summary>The service provider of this application instance. Hosted services are not started.</summary>
    /// <exception cref="InvalidOperationException">The node was killed or stopped.</exception>
    public IServiceProvider Services =>
        IsStopped ? throw new InvalidOperationException($"{Name} was killed or stopped.") : _services;

    /// <summary>The <see cref="PinyonNode"/> that runs in this application instance.</summary>
    public PinyonNode Node => Get<PinyonNode>();

    /// <summary>The options that make this node a client, or null if it is a member.</summary>
    internal ClientNodeOptions? Client { get; }

    internal Member Member { get; private set; }

    internal MutableMembership Members { get; }

    internal NodeTimeProvider Clock { get; }

    internal bool IsStopped { get; set; }

    /// <summary>Resolves a required service from this application instance's service provider.</summary>
    public T Get<T>()
        where T : notnull => Services.GetRequiredService<T>();

    /// <summary>Returns this node's cache group with the given name.</summary>
    public CacheGroup GetGroup(string name = PinyonNodeOptions.DefaultGroup) => Node.GetGroup(name);

    /// <summary>Returns the node's <see cref="Name"/>.</summary>
    public override string ToString() => Name;

    internal ValueTask DisposeAsync()
    {
        Clock.Thaw();
        return _services.DisposeAsync();
    }

    /// <summary>
    /// Overrides all network, discovery and TLS options with in-process equivalents, so that a test can reuse the
    /// application's production configuration.
    /// </summary>
    private void ApplyTestSettings(PinyonOptions options, InProcessTransport network)
    {
        Member = new Member(Name, $"{Member.Address}", options.Weight) { Zone = options.Zone };
        (options.Name, options.Weight) = (Name, 1);
        (options.Membership, options.Transport) = (Members, network.CreateSender(Member, Clock));
        options.Servers = null;
        options.Client = Client;
        options.Members.Clear();
        options.Seeds.Clear();
        (options.Dns, options.Etcd, options.JoinLocal) = (null, null, false);
        (options.PeerEndpoint, options.PeerSecretFile, options.PeerCertificate) = (null, null, null);
        options.PeerSecret = null;
        for (int i = 0; i < options.Groups.Count; i++)
        {
            // Copy the group's options before changing them, because the test may pass one instance to all nodes.
            options.Groups[i] = options.Groups[i].Clone();
            options.Groups[i].LoadScheduler = new ImmediateScheduler();
        }
    }
}
