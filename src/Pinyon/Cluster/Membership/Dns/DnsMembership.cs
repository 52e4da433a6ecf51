using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Pinyon.Membership.Dns;

/// <summary>
/// A membership provider that discovers the members from the IP addresses of one DNS name, such as a Docker Compose
/// service or a Kubernetes headless service.
/// </summary>
/// <remarks>
/// The name is resolved every five seconds, and also when a member starts. Each new address is probed for its member's
/// name, so that slots are assigned to names rather than addresses. If the DNS lookup fails, the previous response
/// stays in effect.
/// </remarks>
internal sealed class DnsMembership
    : IJoinableMembershipProvider, IIntroductionReceiver, IDiscoveryHealth, IAsyncDisposable, IDisposable
{
    // DNS need not list every member. A Kubernetes service omits a pod that is not ready yet, and a terminating pod
    // that still migrates its slots. Such unlisted members are found as follows:
    //
    // 1. Every probe is also an introduction: it carries the sender's name and address.
    // 2. The receiver probes that address in turn, and adds the sender to its members if the sender replies.
    // 3. The receiver's reply contains all addresses that it knows, and the sender probes the new ones too. Of two
    //    nodes that start at once, the second one to reach a listed member therefore learns of the first.
    // 4. Unlisted members are probed every five seconds, and are removed when they do not reply.
    //
    // See docs/internals/decisions/05-membership.md.

    /// <summary>
    /// The time between DNS lookups. It is a fixed value because .NET does not expose the TTL of a DNS record.
    /// See docs/internals/decisions/05-membership.md.
    /// </summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a starting node waits until a member has replied at each IP address of the DNS name. After this time,
    /// the node starts with the members that it has found.
    /// </summary>
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time between DNS lookups while this node is joining, and the minimum time between any two lookups. It is
    /// short because other members may be starting too.
    /// </summary>
    private static readonly TimeSpan MinPollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The time between DNS lookups while this node is alone. Nodes that start while DNS lists none of them cache
    /// separately until the first lookup that lists one.
    /// </summary>
    private static readonly TimeSpan PollIntervalWhileAlone = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The time after which all known addresses are probed again for their member's name. The probes are repeated
    /// because a new container can take over the address of an old one.
    /// </summary>
    private static readonly TimeSpan FullProbeInterval = TimeSpan.FromMinutes(1);

    private readonly Member _self;
    private readonly HostPort _name;
    private readonly Func<string, CancellationToken, Task<IPAddress[]>> _resolve;
    private readonly IMemberIntroducer _introducer;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly DnsMemberTable _table;
    private readonly MutableMembership _members;
    private readonly Lock _publishLock = new();
    private readonly TaskCompletionSource _joined = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _disposed = new();
    private Task? _pollTask;
    private volatile TaskCompletionSource _pollRequested = new();

    /// <summary>The reason why the latest DNS lookup failed, or null if it succeeded.</summary>
    private volatile string? _lookupFailure;

    /// <summary>The older node that has this node's name, or null. While it is listed, this node is alone.</summary>
    private volatile Member? _conflictingMember;

    private long _unlistedProbedAt;
    private long _allProbedAt;
    private bool _hasLeft;

    /// <summary>Creates the provider. It starts to discover members when <see cref="JoinAsync"/> is called.</summary>
    /// <param name="self">This node, with the address at which other members reach it.</param>
    /// <param name="name">The DNS name to resolve, and the peer port on which all members listen.</param>
    /// <param name="introducer">Identifies the member at an address, and introduces this node to it.</param>
    /// <param name="loggerFactory">The logger factory for reporting failed lookups, or null to log nothing.</param>
    /// <param name="time">The clock for the delays between lookups.</param>
    /// <param name="resolve">Returns the IP addresses of a DNS name.</param>
    /// <exception cref="ArgumentException">
    /// The weight of <paramref name="self"/> is not 1. Other members cannot learn a weight through DNS, so they would
    /// assign the slots differently.
    /// </exception>
    public DnsMembership(
        Member self,
        HostPort name,
        IMemberIntroducer introducer,
        ILoggerFactory? loggerFactory,
        TimeProvider time,
        Func<string, CancellationToken, Task<IPAddress[]>> resolve)
    {
        if (self.Weight != 1)
        {
            throw new ArgumentException(
                "DNS membership requires a weight of 1, because other members cannot learn a weight through DNS.",
                nameof(self));
        }

        _name = name;
        _resolve = resolve;
        _introducer = introducer;
        _time = time;
        _logger = new NonThrowingLogger((loggerFactory ?? NullLoggerFactory.Instance).CreateLogger<DnsMembership>());
        // Use the start time as this node's run ID. If two nodes have the same name, comparing their run IDs then shows
        // which node started later and must yield the name.
        _self = self with { RunId = (ulong)_time.GetUtcNow().UtcTicks };
        _table = new DnsMemberTable(_self);
        _members = new MutableMembership([_self]);
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public bool IsSeparated => _conflictingMember is not null;

    /// <inheritdoc/>
    /// <remarks>Includes the members that have replied, because the cluster view may not have them yet.</remarks>
    public IEnumerable<HostPort> ContactAddresses =>
        [.. _table.SilentAddresses, .. _table.OtherMembers.Select(member => member.Address)];

    /// <inheritdoc/>
    public string? Problem
    {
        get
        {
            if (_conflictingMember is { } other) return NameConflictException.DescribeSeparation(other);
            if (_lookupFailure is { } reason)
            {
                return $"The DNS name {_name.Host} cannot be resolved ({reason}), so this node may not know all "
                    + "members. Check the name and the DNS server.";
            }

            HostPort[] silent = _table.SilentAddresses;
            return silent.Length == 0
                ? null
                : $"No member has replied at {silent.Length} of the addresses of {_name.Host}, such as {silent[0]}. "
                    + "Check that the peer port is reachable, and that all members have the same secret.";
        }
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _members.WatchAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        // Start polling only now that the peer port is open, because the members answer an introduction with a probe.
        _pollTask ??= RunAsync();
        try
        {
            await _joined.Task.WaitAsync(JoinTimeout, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // Mark the join as finished, so that a later name conflict is logged rather than thrown from this method.
            // If marking fails, the join has just finished by itself; await it to throw any name conflict that it
            // found.
            if (!_joined.TrySetResult()) await _joined.Task;
            if (_lookupFailure is null) DnsLog.JoinIncomplete(_logger, _name.Host);
        }
    }

    /// <inheritdoc/>
    public Task LeaveAsync()
    {
        using var scope = CallerContext.Leave();
        lock (_publishLock) _hasLeft = true;
        Publish();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public IReadOnlyList<HostPort> OnIntroduction(Member sender)
    {
        if (_table.AddIntroduction(sender)) _pollRequested.TrySetResult();
        return _table.KnownAddresses;
    }

    /// <summary>Stops the DNS lookups and the probing of members.</summary>
    public async ValueTask DisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        await _disposed.CancelAsync();
        if (_pollTask is not null) await _pollTask;
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => BlockingCall.Dispose(this);

    private async Task RunAsync()
    {
        _allProbedAt = _unlistedProbedAt = _time.GetTimestamp();
        while (!_disposed.IsCancellationRequested)
        {
            _pollRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            try
            {
                await LookUpAsync();
                await ProbeAsync(ChooseScope());
                if (Problem is null) _joined.TrySetResult();
            }
            catch (NameConflictException)
            {
                return;
            }
            catch (Exception exception)
            {
                if (_disposed.IsCancellationRequested) return;
                DnsLog.ProbeFailed(_logger, exception);
            }

            // Wait until the next regular lookup, or until an introduction requests an early one. Always wait at least
            // MinPollInterval, so that frequent introductions cannot flood the DNS server.
            var minDelay = Task.Delay(MinPollInterval, _time, _disposed.Token);
            TimeSpan interval = Current.Members.Length > 1 ? PollInterval : PollIntervalWhileAlone;
            Task regularDelay = _joined.Task.IsCompleted ? Task.Delay(interval, _time, _disposed.Token) : minDelay;
            await Task.WhenAny(regularDelay, Task.WhenAll(minDelay, _pollRequested.Task));
        }
    }

    private async Task LookUpAsync()
    {
        try
        {
            IPAddress[] addresses = await _resolve(_name.Host, _disposed.Token);
            _table.SetListed(addresses.Select(address => new HostPort(address.ToString(), _name.Port)));
            _lookupFailure = null;
            Publish();
        }
        catch (Exception exception) when (!_disposed.IsCancellationRequested)
        {
            if (_lookupFailure is null) DnsLog.ResolutionFailed(_logger, _name.Host, exception.Message);
            _lookupFailure = exception.Message;
        }
    }

    private DnsProbeScope ChooseScope()
    {
        if (_time.GetElapsedTime(_unlistedProbedAt) < PollInterval - MinPollInterval) return DnsProbeScope.New;
        _unlistedProbedAt = _time.GetTimestamp();
        if (_time.GetElapsedTime(_allProbedAt) < FullProbeInterval) return DnsProbeScope.Unlisted;
        _allProbedAt = _unlistedProbedAt;
        return DnsProbeScope.All;
    }

    /// <summary>Probes the addresses that are due, and then the unknown addresses in the replies.</summary>
    private async Task ProbeAsync(DnsProbeScope scope)
    {
        HostPort[] due = _table.BeginPoll(scope);
        IntroductionReply?[] replies = await ProbeAsync(due);
        _table.EndPoll();
        IEnumerable<HostPort> reported = replies.SelectMany(reply => reply?.KnownAddresses ?? []);
        await ProbeAsync(_table.SelectUnknown(reported.Except(due)));
    }

    /// <summary>Probes addresses concurrently, and publishes the resulting member list.</summary>
    private async Task<IntroductionReply?[]> ProbeAsync(HostPort[] addresses)
    {
        IntroductionReply?[] replies = await Task.WhenAll(addresses.Select(IntroduceAsync));
        for (int i = 0; i < addresses.Length; i++)
        {
            if (replies[i] is { } reply) await CheckOldAddressesAsync(reply.Member);
            _table.Record(addresses[i], replies[i]);
        }

        Publish();
        return replies;
    }

    /// <summary>
    /// Probes the addresses at which a member was known before it replied at a new address. DNS may still list these
    /// old addresses. Each one is assigned to the member that now replies there, or forgotten if none does.
    /// </summary>
    private async Task CheckOldAddressesAsync(Member member)
    {
        foreach (HostPort address in _table.GetOldAddresses(member))
        {
            if (await IntroduceAsync(address) is { } occupant) _table.Record(address, occupant);
            else _table.Remove(address);
        }
    }

    private async Task<IntroductionReply?> IntroduceAsync(HostPort address)
    {
        IntroductionReply? reply = await _introducer.IntroduceAsync(_self, address, _disposed.Token);
        if (reply is not null && _table.IsOlderNamesake(reply.Member))
        {
            // Stop discovery only if the conflict fails the join. A node that has joined separates in Publish.
            var conflict = new NameConflictException(reply.Member);
            if (_joined.TrySetException(conflict)) throw conflict;
        }

        return reply;
    }

    private void Publish()
    {
        lock (_publishLock)
        {
            Member? namesake = _table.FindOlderNamesake();
            if (namesake is not null && _conflictingMember is null)
            {
                DnsLog.NameConflict(_logger, NameConflictException.DescribeSeparation(namesake));
            }

            _conflictingMember = namesake;

            // Keep this node after it has left if no other member remains, because a snapshot cannot be empty.
            Member[] others = namesake is null ? _table.OtherMembers : [];
            var snapshot = new MembershipSnapshot(_hasLeft && others.Length > 0 ? others : others.Append(_self));
            if (!snapshot.Members.SequenceEqual(Current.Members)) _members.Set(snapshot);
        }
    }
}

/// <summary>The log messages of <see cref="DnsMembership"/>.</summary>
internal static partial class DnsLog
{
    [LoggerMessage(60, LogLevel.Warning,
        "The DNS name {Name} cannot be resolved: {Reason}. The member list is unchanged, and the lookup will be "
        + "retried. If this persists, check the name and the DNS server. A Kubernetes service has no addresses until "
        + "its first pod is ready.")]
    public static partial void ResolutionFailed(ILogger logger, string name, string reason);

    [LoggerMessage(61, LogLevel.Warning,
        "Some addresses of the DNS name {Name} have not replied yet. This node starts without the members at those "
        + "addresses and keeps trying. If this persists, check that their peer ports are reachable.")]
    public static partial void JoinIncomplete(ILogger logger, string name);

    [LoggerMessage(62, LogLevel.Critical,
        "A node that was found through DNS has the same name as this node. {Conflict}")]
    public static partial void NameConflict(ILogger logger, string conflict);

    [LoggerMessage(63, LogLevel.Error,
        "Probing the members that were found through DNS failed with an exception, and will be retried.")]
    public static partial void ProbeFailed(ILogger logger, Exception exception);
}
