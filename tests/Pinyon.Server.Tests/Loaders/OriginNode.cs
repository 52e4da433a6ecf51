using System.Text;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Reports;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>A node in virtual time with one group, whose origin and options are given as in <c>--groups</c>.</summary>
internal sealed class OriginNode : IAsyncDisposable
{
    private readonly PinyonNode _node;
    private readonly ConfigurationReloader _reloader;

    public OriginNode(string origin, FakeTimeProvider time)
        : this(new TestMachine(), $"g={origin}", time)
    {
    }

    /// <summary>Starts a node with the value of <c>--groups</c>, which must have the group g.</summary>
    public OriginNode(TestMachine machine, string groups, FakeTimeProvider time)
        : this(machine.OptionsOf("--groups", groups), time)
    {
    }

    public OriginNode(ServerOptions options, FakeTimeProvider time)
    {
        Groups = new ServerGroups(options, time, new FakeLogger<ServerGroups>(Log));
        _node = new PinyonNode(new PinyonNodeOptions
        {
            Name = "node1",
            MemoryBytes = 16 << 20,
            Groups = [.. Groups.All],
            TimeProvider = time,
        });
        _reloader = new ConfigurationReloader(options, Groups, _node, new FakeLogger<ConfigurationReloader>(), time);
        _ = _reloader.StartAsync(Cancellation);
    }

    public ServerGroups Groups { get; }

    /// <summary>The messages of the origins, without those of the node.</summary>
    public FakeLogCollector Log { get; } = new();

    public IEnumerable<HealthProblem> Problems => Groups.FindProblems(_node);

    public ConfigurationReloader Reloader => _reloader;

    public CacheGroup Group => _node.GetGroup("g");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Returns a key's value, "NotFound", or the name of the failure.</summary>
    public async Task<string> GetAsync(string key)
    {
        try
        {
            CacheEntry? entry = await Group.GetAsync(key, Cancellation);
            return entry is { } found ? Encoding.UTF8.GetString(found.Bytes.Span) : "NotFound";
        }
        catch (CacheException exception)
        {
            return exception.Failure.ToString();
        }
    }

    /// <summary>Reads a key whose load fails, and returns the message that operators see.</summary>
    public async Task<string> GetErrorAsync(string key) =>
        (await Should.ThrowAsync<CacheException>(async () => await Group.GetAsync(key, Cancellation))).Message;

    /// <summary>Reads a key, and returns for how many seconds it is cached then, or null for no limit.</summary>
    public async Task<double?> GetLifetimeAsync(string key)
    {
        (await Group.GetAsync(key, Cancellation)).ShouldNotBeNull();
        return await Group.GetIfPresentAsync(key, Cancellation) is { } entry ? entry.TimeToLive?.TotalSeconds : 0;
    }

    public async ValueTask DisposeAsync()
    {
        _reloader.Dispose();
        await _node.DisposeAsync();
        Groups.Dispose();
    }
}
