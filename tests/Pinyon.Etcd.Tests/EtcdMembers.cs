using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Pinyon.Etcd.Tests;

/// <summary>Starts and observes in-process members that discover each other through a real etcd.</summary>
internal sealed class EtcdMembers : IMemberProbe, IAsyncDisposable
{
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<HostPort, Member> _living = [];
    private readonly List<EtcdMembership> _started = [];

    /// <summary>The warnings that the members log.</summary>
    public FakeLogCollector Log { get; set; } = new();

    public static string KeyOf(string name) => $"/pinyon/pinyon/members/{name}";

    ValueTask<Member?> IMemberProbe.ProbeAsync(HostPort address, CancellationToken cancellationToken) =>
        new(_living.GetValueOrDefault(address));

    /// <summary>Makes a member reply to direct probes from now on.</summary>
    public void MarkAlive(Member member) => _living[member.Address] = member;

    public EtcdMembership Join(string name, params Uri[] endpoints) =>
        Join(name, new EtcdOptions { Endpoints = endpoints, LeaseTime = TimeSpan.FromSeconds(2) });

    /// <summary>Starts a member that replies to probes.</summary>
    public EtcdMembership Join(string name, EtcdOptions options, TimeProvider? time = null)
    {
        EtcdMembership source = Create(name, options, time);
        _ = source.JoinAsync();
        return source;
    }

    /// <summary>Creates a member that has not joined yet.</summary>
    public EtcdMembership Create(string name, EtcdOptions options, TimeProvider? time = null)
    {
        ILoggerFactory loggers = Log.CreateFactory(LogLevel.Warning);
        var source = new EtcdMembership(new Member(name, $"{name}.test:7946"), options, this, loggers, time);
        _started.Add(source);
        MarkAlive(source.Current.Members.Single(member => member.Name == name));
        return source;
    }

    /// <summary>Waits for a warning that starts with the given text, clears the log, and returns the warning.</summary>
    public async Task<string> WaitForWarningAsync(string start)
    {
        string warning = await Log.WaitForAsync(each => each.Message.StartsWith(start, StringComparison.Ordinal));
        Log.Clear();
        return warning;
    }

    /// <summary>Waits until a membership provider lists the named members, all alive.</summary>
    public static Task<MembershipSnapshot> ShowsAsync(EtcdMembership source, params string[] names) =>
        ShowsAsync(source, members => members.All(member => member.State is MemberState.Alive)
            && members.Select(member => member.Name).SequenceEqual(names));

    public static async Task<MembershipSnapshot> ShowsAsync(
        EtcdMembership source, Func<IEnumerable<Member>, bool> condition)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        limit.CancelAfter(WaitTimeout);
        return await source.WatchAsync(limit.Token).FirstAsync(snapshot => condition(snapshot.Members), limit.Token);
    }

    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(_started.Select(source => source.DisposeAsync().AsTask()));
}
