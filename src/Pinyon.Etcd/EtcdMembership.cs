using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Membership;
using Pinyon.Observation;

namespace Pinyon.Etcd;

/// <summary>
/// A membership provider that discovers cluster members through etcd. Each member registers itself under an etcd lease,
/// renews that lease, and watches the registrations of all members.
/// </summary>
/// <remarks>
/// The member list initially contains only this member, and reading the list never waits for etcd. While etcd is
/// unreachable, the last known list stays in effect.
/// </remarks>
internal sealed class EtcdMembership : IJoinedMembership, IAsyncDisposable
{
    // Two loops run in the background. Each has its own connection to an etcd server, and switches to the next endpoint
    // after a failure:
    //
    //   register   Check for a name conflict, create an etcd lease, write this member's key under the lease, and renew
    //              the lease at a third of its time to live. Start over if the lease or the key is lost.
    //   watch      List the members at revision R, and watch from R + 1. When the watch ends, list again, because etcd
    //              may have compacted revisions that contained removals.

    /// <summary>How long <see cref="JoinAsync"/> waits for etcd before the node starts without it.</summary>
    private static readonly TimeSpan LongestJoin = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The timeout for deregistering this member when it leaves, applied to each etcd endpoint that is tried.
    /// </summary>
    private static readonly TimeSpan FarewellTime = TimeSpan.FromSeconds(1);

    private readonly EtcdEndpoints _endpoints;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly TimeSpan _leaseTime;
    private readonly MemberEntries _entries;
    private readonly Member _self;
    private readonly ListedMembers _members;
    private readonly IMemberProbe _probe;
    private readonly TaskCompletionSource _announced = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _listed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _nameTaken = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly Task _running;
    private long _lease;

    // True if this member's etcd key was deleted, or was overwritten by another node with the same name that started at
    // the same time.
    private volatile bool _isEntryLost;

    /// <summary>
    /// Creates the provider, and starts registering this member and watching for other members in the background.
    /// </summary>
    /// <param name="self">This member, with the address at which other members reach it.</param>
    /// <param name="options">The etcd endpoints, cluster name, lease time and TLS files.</param>
    /// <param name="probe">
    /// Checks directly whether a member is alive after its etcd registration has disappeared.
    /// </param>
    /// <param name="loggers">The factory for logging etcd failures and recoveries, or null to disable logging.</param>
    /// <param name="time">The clock, or null for the system clock.</param>
    /// <exception cref="ArgumentException">The options are invalid. The message describes the error.</exception>
    public EtcdMembership(
        Member self, EtcdOptions options, IMemberProbe probe, ILoggerFactory? loggers = null, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(self);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(probe);
        if (options.FindFault() is { } wrong) throw new ArgumentException(wrong, nameof(options));
        _probe = probe;
        _time = time ?? TimeProvider.System;
        _logger = new QuietLogger((loggers ?? NullLoggerFactory.Instance).CreateLogger<EtcdMembership>());
        _leaseTime = options.LeaseTime;
        _endpoints = new EtcdEndpoints(options);
        _entries = new MemberEntries(options.Cluster);
        _self = self.Instance != 0 ? self : self with { Instance = DrawInstance() };
        _members = new ListedMembers(_self, probe, _leaseTime, _time);
        _running = Task.WhenAll(
            RepeatAsync("Registering this member", AnnounceAsync),
            RepeatAsync("Watching the members", FollowAsync));
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public CancellationToken NameTaken => _nameTaken.Token;

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _members.WatchAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await Task.WhenAll(_announced.Task, _listed.Task).WaitAsync(LongestJoin, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // Complete the registration task, so that a later name conflict is only logged. If a conflict was detected
            // just now, awaiting the task throws it to the caller.
            if (!_announced.TrySetResult()) await _announced.Task;
            EtcdLog.Alone(_logger);
        }
    }

    /// <inheritdoc/>
    public async Task LeaveAsync()
    {
        if (_ended.IsCancellationRequested) return;
        await _ended.CancelAsync();
        await _running;
        _members.Leave();
        if (_lease != 0) await WithdrawAsync();
    }

    /// <summary>
    /// Leaves the cluster unless <see cref="LeaveAsync"/> was already called, and releases the provider's resources.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await LeaveAsync();
        _members.Dispose();
        _endpoints.Dispose();
    }

    private static ulong DrawInstance() => BinaryPrimitives.ReadUInt64LittleEndian(RandomNumberGenerator.GetBytes(8));

    /// <summary>
    /// Marks this member as left in etcd and revokes its etcd lease. Tries each endpoint until one succeeds.
    /// </summary>
    private async Task WithdrawAsync()
    {
        string reason = "";
        for (int i = 0; i < _endpoints.Count; i++)
        {
            using EtcdConnection etcd = _endpoints.Connect();
            try
            {
                await WithdrawAsync(etcd);
                return;
            }
            catch (RpcException fault)
            {
                reason = EtcdConnection.Describe(fault);
            }
        }

        EtcdLog.NotLeft(_logger, reason);
    }

    private async Task WithdrawAsync(EtcdConnection etcd)
    {
        // Write the Left state before revoking the lease, so that other members do not probe this member after its port
        // has closed.
        using var limit = new CancellationTokenSource(FarewellTime, _time);
        ByteString entry = MemberEntries.Write(_self, MemberState.Left);
        await etcd.PutAsync(_entries.KeyOf(_self), entry, _lease, limit.Token);
        await etcd.RevokeAsync(_lease, limit.Token);
    }

    /// <summary>
    /// Runs an etcd operation repeatedly until this provider stops, with exponential backoff and the next endpoint for
    /// each attempt.
    /// </summary>
    /// <param name="what">The operation's name, for log messages.</param>
    /// <param name="part">
    /// The operation. It must reset the backoff only once it has fully succeeded, because an etcd server that is full
    /// or has no leader still serves some calls.
    /// </param>
    private async Task RepeatAsync(string what, Func<EtcdConnection, Backoff, CancellationToken, Task> part)
    {
        var pause = new Backoff((int)_self.Instance);
        while (!_ended.IsCancellationRequested)
        {
            using EtcdConnection etcd = _endpoints.Connect();
            try
            {
                await part(etcd, pause, _ended.Token);
            }
            catch (Exception fault)
            {
                if (_ended.IsCancellationRequested) return;
                if (pause.IsFirst) EtcdLog.Failed(_logger, what, etcd.Endpoint, EtcdConnection.Describe(fault));
            }

            await DelayAsync(pause.Next());
        }
    }

    private async Task AnnounceAsync(EtcdConnection etcd, Backoff pause, CancellationToken cancellationToken)
    {
        _isEntryLost = false;
        if (await FindRivalAsync(etcd, cancellationToken) is { } rival)
        {
            Stop(new NameTakenException(rival));
            return;
        }

        _lease = await etcd.GrantAsync(_leaseTime, cancellationToken);
        ByteString entry = MemberEntries.Write(_self, MemberState.Alive);
        await etcd.PutAsync(_entries.KeyOf(_self), entry, _lease, cancellationToken);
        pause.Reset();
        EtcdLog.Announced(_logger, etcd.Endpoint);
        _announced.TrySetResult();
        do
        {
            await Task.Delay(_leaseTime / 3, _time, cancellationToken);
        }
        while (!_isEntryLost && await etcd.RenewAsync(_lease, cancellationToken));
    }

    /// <summary>
    /// Checks for a name conflict. Returns the member that is registered in etcd under this member's name if it is a
    /// different process and responds to a probe; otherwise returns null.
    /// </summary>
    private async Task<Member?> FindRivalAsync(EtcdConnection etcd, CancellationToken cancellationToken)
    {
        var (entries, _) = await etcd.ListAsync(_entries.Keys, cancellationToken);
        Wire.KeyValue? sameName = entries.FirstOrDefault(entry => _entries.NameOf(entry.Key) == _self.Name);
        if (sameName is null) return null;
        if (MemberEntries.Read(_self.Name, sameName.Value) is not { } registered) return null;
        if (await _probe.AskAsync(registered.Address, cancellationToken) is not { } responder) return null;

        bool isConflict = responder.Name == _self.Name && responder.Instance != _self.Instance;
        return isConflict ? responder : null;
    }

    private void Stop(NameTakenException conflict)
    {
        // Signal the name conflict first, because the next statements complete JoinAsync, whose caller may check this
        // token.
        _ = _nameTaken.CancelAsync();
        if (!_announced.TrySetException(conflict)) EtcdLog.NameTaken(_logger, conflict.Message);
        // Complete the listing task too, because JoinAsync waits for both the registration and the first listing.
        _listed.TrySetResult();
        _ended.Cancel();
    }

    private async Task FollowAsync(EtcdConnection etcd, Backoff pause, CancellationToken cancellationToken)
    {
        ByteString all = _entries.Keys;
        bool isAnnounced = _announced.Task.IsCompleted;
        var (entries, revision) = await etcd.ListAsync(all, cancellationToken);
        Dictionary<string, Member?> listed = [];
        foreach (Wire.KeyValue entry in entries) Read(entry, listed);
        if (isAnnounced) LookForOwn(listed.GetValueOrDefault(_self.Name));
        _members.Replace(listed.Values.OfType<Member>());
        _listed.TrySetResult();
        await foreach (IReadOnlyList<Wire.Event> changes in etcd.WatchAsync(all, revision + 1, cancellationToken))
        {
            pause.Reset();
            Dictionary<string, Member?> changed = [];
            foreach (Wire.Event change in changes)
            {
                if (change.Type is Wire.Event.Types.EventType.Put) Read(change.Kv, changed);
                else changed[_entries.NameOf(change.Kv.Key)] = null;
            }

            if (changed.TryGetValue(_self.Name, out Member? own)) LookForOwn(own);
            _members.Change(changed);
        }
    }

    private void LookForOwn(Member? entry) => _isEntryLost = entry?.Instance != _self.Instance;

    private void Read(Wire.KeyValue entry, Dictionary<string, Member?> members)
    {
        string name = _entries.NameOf(entry.Key);
        if (MemberEntries.Read(name, entry.Value) is { } member) members[name] = member;
        else EtcdLog.Unreadable(_logger, name);
    }

    private async Task DelayAsync(TimeSpan time) =>
        await Task.Delay(time, _time, _ended.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
