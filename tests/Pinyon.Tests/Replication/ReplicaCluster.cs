using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Replication;

/// <summary>Nodes a, b and c, in virtual time, with one replica by default.</summary>
internal sealed class ReplicaCluster : IAsyncDisposable
{
    public static readonly GroupOptions Group =
        new() { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 1, UseHashTags = true };

    private static readonly Member[] Members = [.. "abc".Select(name => TestCluster.MemberNamed($"{name}"))];

    private readonly TestCluster _cluster;

    /// <summary>Starts the nodes.</summary>
    /// <param name="group">The group of all nodes.</param>
    /// <param name="ahead">How far each node's clock is ahead of the test's clock.</param>
    /// <param name="memoryBytes">The memory for each node's entries.</param>
    public ReplicaCluster(GroupOptions? group = null, Func<string, TimeSpan>? ahead = null, long memoryBytes = 16 << 20)
    {
        _cluster = new TestCluster { Groups = [group ?? Group], MemoryBytes = memoryBytes };
        foreach (Member member in Members)
        {
            var time = new NodeTimeProvider(Time, ahead?.Invoke(member.Name) ?? default);
            _cluster.Start(member.Name, Members, time);
        }

        Key = new CacheKey("pine");
        string[] order = [.. this["a"].View.Slots.Replicas(Key.Slot, 2)
            .Select(number => Members[number].Name)];
        (Owner, Replica, Other) = (this["a"].GetOwner(Key).Name, order[0], order[1]);
    }

    public CacheKey Key { get; }

    /// <summary>The owner of the key.</summary>
    public string Owner { get; }

    /// <summary>The first replica.</summary>
    public string Replica { get; }

    /// <summary>The third node: the second replica, if there are two.</summary>
    public string Other { get; }

    public ManualTimeProvider Time => _cluster.Time;

    public InProcessTransport Transport => _cluster.Transport;

    public PinyonNode this[string name] => _cluster[name];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public CacheGroup On(string name) => this[name].GetGroup(PinyonNodeOptions.DefaultGroup);

    /// <summary>The value of the key at one node, as text; null = no value.</summary>
    public async Task<string?> TextAtAsync(string name, CacheKey? key = null)
    {
        PeerResult stored = await StoredAtAsync(name, key);
        return stored.Status is PeerStatus.Found ? Encoding.ASCII.GetString(stored.Value.Span) : null;
    }

    /// <summary>The entry of the key at one node.</summary>
    public Task<PeerResult> StoredAtAsync(string name, CacheKey? key = null) =>
        _cluster.StoredAtAsync(name, key ?? Key);

    /// <summary>Returns the state of the key at one node.</summary>
    public EntryState StateAt(string name) => _cluster[name].GetLocalGroup("default").KeyReader.Lookup(Key).State;

    public async Task<string?> GetAsync(string name, CacheKey? key = null) =>
        await On(name).GetAsync(key ?? Key, Cancellation) is { } entry
            ? Encoding.ASCII.GetString(entry.Bytes.Span)
            : null;

    public Task SetAsync(string name, string value) =>
        On(name).SetAsync(Key, new CacheValue(Encoding.ASCII.GetBytes(value)), Cancellation).AsTask();

    public Task RemoveAsync(string name) => On(name).RemoveAsync(Key, Cancellation).AsTask();

    /// <summary>Sends an entry to a node, as an owner would.</summary>
    public async Task<PeerResult> SendAsync(string to, ulong version, string? value)
    {
        var item = new PeerItem(Key, Encoding.ASCII.GetBytes(value ?? ""))
        {
            State = new PeerEntryState(version) { IsRemoved = value is null },
        };
        PeerReply reply = await this[to].Handler.HandleAsync(RequestOf(to, item), Cancellation);
        return reply.Results[0];
    }

    public PeerRequest RequestOf(string to, PeerItem item) => new(
        PeerOperation.Replicate,
        PinyonNodeOptions.DefaultGroup,
        new PeerHeader(this[to].RingChecksum, this[to].Context.Clock.Now, IsRedirected: false, NotAfter: ulong.MaxValue)
        {
            Sender = Owner,
        },
        [item]);

    public void Set(string name, InProcessLinkState link) => Transport.SetLink(TestCluster.MemberNamed(name), link);

    /// <inheritdoc cref="TestCluster.PingAsync"/>
    public Task PingAsync() => _cluster.PingAsync();

    /// <summary>How many calls with entries a member received.</summary>
    public int Sent(string to) => Transport.GetRequestCount(TestCluster.MemberNamed(to), PeerOperation.Replicate);

    /// <summary>Runs a test whose clock advances while all of its tasks wait.</summary>
    public void Run(Func<Task> test) => VirtualTimeContext.Run(Time, TimeSpan.FromMinutes(1), test);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();
}
