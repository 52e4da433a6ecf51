using Microsoft.Extensions.Logging;

namespace Pinyon.Membership.Polling;

/// <summary>
/// A membership provider that polls a list of addresses, such as those of a DNS name or a database table.
/// </summary>
/// <remarks>
/// The list is polled every five seconds, and also when a member starts. Each new address is probed for its member's
/// name, so that slots are assigned to names rather than addresses.
/// </remarks>
internal abstract partial class PollingMembership
    : IJoinableMembershipProvider, IIntroductionReceiver, IDiscovery, IAsyncDisposable, IDisposable
{
    // The list need not have every member. A Kubernetes service omits a pod that is not ready yet, and a terminating
    // pod that still migrates its slots. Such unlisted members are found as follows:
    //
    // 1. Every probe is also an introduction: it carries the sender's name and address.
    // 2. The receiver probes that address in turn, and adds the sender to its members if the sender replies.
    // 3. The receiver's reply contains all addresses that it knows, and the sender probes the new ones too. Of two
    //    nodes that start at once, the second one to reach a listed member therefore learns of the first.
    // 4. Unlisted members are probed every five seconds, and are removed when they do not reply.
    //
    // See docs/internals/decisions.md#membership.

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a starting node waits until a member has replied at each listed address. After this time, the node
    /// starts with the members that it has found.
    /// </summary>
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time between polls while this node is joining, and the minimum time between any two polls. It is short
    /// because other members may be starting too.
    /// </summary>
    private static readonly TimeSpan MinPollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The time between polls while this node is alone. Nodes that start while DNS lists none of them find each other
    /// only with the first lookup that lists one.
    /// </summary>
    private static readonly TimeSpan PollIntervalWhileAlone = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The time after which all known addresses are probed again for their member's name. The probes are repeated
    /// because a new container can take over the address of an old one.
    /// </summary>
    private static readonly TimeSpan FullProbeInterval = TimeSpan.FromMinutes(1);

    private readonly IMemberIntroducer _introducer;
    private readonly TimeProvider _time;
    private readonly MutableMembership _members;
    private readonly OrderedLock _publishLock = new(LockRank.Service);
    private readonly TaskCompletionSource _joined = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _disposed = new();
    private Task? _pollTask;
    private volatile TaskCompletionSource _pollRequested = new();

    /// <summary>The older node that has this node's name, or null. While it is listed, this node is alone.</summary>
    private volatile Member? _conflictingMember;

    private long _unlistedProbedAt;
    private long _allProbedAt;
    private bool _hasLeft;
    private volatile bool _hasList;

    /// <summary>Creates the provider. It starts to discover members when <see cref="JoinAsync"/> is called.</summary>
    /// <param name="self">This node, with the address at which other members reach it.</param>
    /// <param name="introducer">Identifies the member at an address, and introduces this node to it.</param>
    /// <param name="logger">Receives the failures.</param>
    /// <param name="time">The clock for the delays between polls.</param>
    /// <exception cref="ArgumentException">
    /// The weight of <paramref name="self"/> is not 1. Other members cannot learn it from a probe, so they would assign
    /// the slots differently.
    /// </exception>
    protected PollingMembership(Member self, IMemberIntroducer introducer, ILogger logger, TimeProvider time)
    {
        if (self.Weight != 1)
        {
            throw new ArgumentException(
                "The weight must be 1, because other members cannot learn it through DNS or a database.", nameof(self));
        }

        _introducer = introducer;
        _time = time;
        Logger = new NonThrowingLogger(logger);

        // Use the start time as this node's run ID. If two nodes have the same name, comparing their run IDs then shows
        // which node started later and must yield the name.
        Self = self with { RunId = (ulong)_time.GetUtcNow().UtcTicks };
        Addresses = new AddressTable(Self);
        _members = new MutableMembership([Self]);
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public Member? ConflictingMember => _conflictingMember;

    /// <inheritdoc/>
    /// <remarks>Includes the members that have replied, because the cluster view may not have them yet.</remarks>
    public IEnumerable<HostPort> ContactAddresses =>
        [.. Addresses.SilentAddresses, .. Addresses.OtherMembers.Select(member => member.Address)];

    /// <inheritdoc/>
    public string? Problem =>
        _conflictingMember is { } other ? NameConflictException.DescribeSeparation(other) : FindProblem();

    /// <inheritdoc/>
    public virtual FoundingObstacle? FoundingObstacle => null;

    /// <summary>Whether <see cref="Addresses"/> has received a list.</summary>
    protected bool HasList => _hasList;

    /// <summary>This node, with its run ID.</summary>
    protected Member Self { get; }

    protected AddressTable Addresses { get; }

    protected ILogger Logger { get; }

    /// <summary>Whether <see cref="JoinAsync"/> has nothing more to wait for.</summary>
    protected virtual bool IsJoinOver => Problem is null;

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
            OnJoinTimedOut();
        }
    }

    /// <inheritdoc/>
    public Task LeaveAsync()
    {
        using var scope = CallerContext.Leave();
        using (_publishLock.Enter()) _hasLeft = true;
        Publish();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public IReadOnlyList<HostPort> OnIntroduction(Member sender)
    {
        if (Addresses.AddIntroduction(sender)) RequestPoll();
        return Addresses.KnownAddresses;
    }

    /// <summary>Stops the polls and the probing of members.</summary>
    public virtual async ValueTask DisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        await _disposed.CancelAsync();
        if (_pollTask is not null) await _pollTask;
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => BlockingCall.Dispose(this);

    /// <summary>Returns the listed addresses, or null to keep the previous ones.</summary>
    protected abstract Task<IEnumerable<HostPort>?> ListAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="IDiscovery.Problem"/>
    protected abstract string? FindProblem();

    protected virtual void OnJoinTimedOut()
    {
    }

    /// <summary>Schedules an early poll. Does not block.</summary>
    protected void RequestPoll() => _pollRequested.TrySetResult();

    private async Task RunAsync()
    {
        _allProbedAt = _unlistedProbedAt = _time.GetTimestamp();
        while (!_disposed.IsCancellationRequested)
        {
            _pollRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            try
            {
                if (await ListAsync(_disposed.Token) is { } listed)
                {
                    Addresses.SetListed(listed);
                    _hasList = true;
                }

                Publish();
                await ProbeAsync(ChooseScope());
                if (IsJoinOver) _joined.TrySetResult();
            }
            catch (NameConflictException)
            {
                return;
            }
            catch (Exception exception)
            {
                if (_disposed.IsCancellationRequested) return;
                LogProbeFailed(Logger, exception);
            }

            // Wait until the next regular poll, or until an early one is requested. Always wait at least
            // MinPollInterval, so that frequent introductions cannot flood the DNS server. A request in that time
            // needs no thread of its own, because the poll continues on the timer's.
            var minDelay = Task.Delay(MinPollInterval, _time, _disposed.Token);
            TimeSpan interval = Current.Members.Length > 1 ? PollInterval : PollIntervalWhileAlone;
            Task regularDelay = _joined.Task.IsCompleted ? Task.Delay(interval, _time, _disposed.Token) : minDelay;
            await Task.WhenAny(minDelay);
            await Task.WhenAny(regularDelay, _pollRequested.Task);
        }
    }

    private ProbeScope ChooseScope()
    {
        if (_time.GetElapsedTime(_unlistedProbedAt) < PollInterval - MinPollInterval) return ProbeScope.New;
        _unlistedProbedAt = _time.GetTimestamp();
        if (_time.GetElapsedTime(_allProbedAt) < FullProbeInterval) return ProbeScope.Unlisted;
        _allProbedAt = _unlistedProbedAt;
        return ProbeScope.All;
    }

    /// <summary>Probes the addresses that are due, and then the unknown addresses in the replies.</summary>
    private async Task ProbeAsync(ProbeScope scope)
    {
        HostPort[] due = Addresses.BeginPoll(scope);
        IntroductionReply?[] replies = await ProbeAsync(due);
        Addresses.EndPoll();
        IEnumerable<HostPort> reported = replies.SelectMany(reply => reply?.KnownAddresses ?? []);
        await ProbeAsync(Addresses.SelectUnknown(reported.Except(due)));
    }

    /// <summary>Probes addresses concurrently, and publishes the resulting member list.</summary>
    private async Task<IntroductionReply?[]> ProbeAsync(HostPort[] addresses)
    {
        IntroductionReply?[] replies = await Task.WhenAll(addresses.Select(IntroduceAsync));
        for (int i = 0; i < addresses.Length; i++)
        {
            if (replies[i] is { } reply) await CheckOldAddressesAsync(reply.Member);
            Addresses.Record(addresses[i], replies[i]);
        }

        Publish();
        return replies;
    }

    /// <summary>
    /// Probes the addresses at which a member was known before it replied at a new address. These old addresses may
    /// still be listed. Each one is assigned to the member that now replies there, or forgotten if none does.
    /// </summary>
    private async Task CheckOldAddressesAsync(Member member)
    {
        foreach (HostPort address in Addresses.GetOldAddresses(member))
        {
            if (await IntroduceAsync(address) is { } occupant) Addresses.Record(address, occupant);
            else Addresses.Remove(address);
        }
    }

    private async Task<IntroductionReply?> IntroduceAsync(HostPort address)
    {
        IntroductionReply? reply = await _introducer.IntroduceAsync(Self, address, _disposed.Token);
        if (reply is not null && Addresses.IsOlderNamesake(reply.Member))
        {
            // Stop discovery only if the conflict fails the join. A node that has joined separates in Publish.
            var conflict = new NameConflictException(reply.Member);
            if (_joined.TrySetException(conflict)) throw conflict;
        }

        return reply;
    }

    private void Publish()
    {
        Member? newConflict;
        using (_publishLock.Enter())
        {
            Member? namesake = Addresses.FindOlderNamesake();
            newConflict = _conflictingMember is null ? namesake : null;
            if (namesake is not null) _conflictingMember = namesake;

            // Keep this node after it has left if no other member remains, because a snapshot cannot be empty.
            Member[] others = namesake is null ? Addresses.OtherMembers : [];
            var snapshot = new MembershipSnapshot(_hasLeft && others.Length > 0 ? others : others.Append(Self));
            if (!snapshot.Members.SequenceEqual(Current.Members)) _members.Set(snapshot);
            _conflictingMember = namesake;
        }

        if (newConflict is not null) LogNameConflict(Logger, NameConflictException.DescribeSeparation(newConflict));
    }

    [LoggerMessage(62, LogLevel.Critical, "A discovered node has the same name as this node. {Conflict}")]
    private static partial void LogNameConflict(ILogger logger, string conflict);

    [LoggerMessage(63, LogLevel.Error, "Probing the discovered members failed with an exception, and will be retried.")]
    private static partial void LogProbeFailed(ILogger logger, Exception exception);
}
