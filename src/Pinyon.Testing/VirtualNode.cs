using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Testing.InProcess;

namespace Pinyon.Testing;

/// <summary>One instance of an application in a <see cref="VirtualCluster"/>.</summary>
public sealed class VirtualNode
{
    private const long UsualMemory = 32 << 20;

    private readonly ServiceProvider _services;

    internal VirtualNode(
        string name, ManualTimeProvider time, InProcessTransport network, Action<PinyonBuilder> configure)
    {
        Member = new Member(name, $"{name}.test:7946");
        Members = new MutableMembership([Member]);
        Clock = new NodeTimeProvider(time);
        IServiceCollection services = new ServiceCollection().AddLogging();
        configure(services.AddPinyon(static options => options.MemoryBytes = UsualMemory));
        services.AddSingleton<TimeProvider>(Clock).PostConfigure<PinyonOptions>(options => Rewire(options, network));
        _services = services.BuildServiceProvider(validateScopes: true);
        if (_services.GetServices<NodeKey>().Any(static key => key.Value is not null))
        {
            throw new NotSupportedException("A virtual cluster has one node for each instance: add none with a key.");
        }

        _ = _services.GetRequiredService<IOptionsMonitor<PinyonOptions>>().CurrentValue;   // the weight is known now
    }

    /// <summary>Its name among the members: <c>node1</c>, <c>node2</c> and so on.</summary>
    public string Name => Member.Name;

    /// <summary>The services of this instance alone. Hosted services are not started.</summary>
    /// <exception cref="InvalidOperationException">It was killed or stopped.</exception>
    public IServiceProvider Services =>
        HasEnded ? throw new InvalidOperationException($"{Name} was killed or stopped.") : _services;

    /// <summary>Its node.</summary>
    public PinyonNode Node => Get<PinyonNode>();

    internal Member Member { get; private set; }

    internal MutableMembership Members { get; }

    internal NodeTimeProvider Clock { get; }

    internal bool HasEnded { get; set; }

    /// <summary>One of its services.</summary>
    public T Get<T>()
        where T : notnull => Services.GetRequiredService<T>();

    /// <summary>One of its groups.</summary>
    public Group Group(string name = PinyonNodeOptions.DefaultGroup) => Node.Group(name);

    /// <summary>Its name.</summary>
    public override string ToString() => Name;

    internal ValueTask DisposeAsync()
    {
        Clock.Thaw();
        return _services.DisposeAsync();
    }

    /// <summary>Replaces all that concerns a real network, so that a test can reuse the setup of production.</summary>
    private void Rewire(PinyonOptions options, InProcessTransport network)
    {
        Member = new Member(Name, $"{Member.Address}", options.Weight);
        (options.Name, options.Weight) = (Name, 1);
        (options.Membership, options.Transport) = (Members, network.From(Member, Clock));
        options.Members.Clear();
        options.Seeds.Clear();
        (options.Dns, options.Etcd, options.JoinLocal) = (null, null, false);
        (options.PeerEndpoint, options.PeerSecretFile, options.PeerCertificate) = (null, null, null);
        for (int i = 0; i < options.Groups.Count; i++)
        {
            options.Groups[i] = options.Groups[i].Clone();   // the test may share one instance between nodes
            options.Groups[i].LoadScheduler = new ImmediateScheduler();
        }
    }
}
