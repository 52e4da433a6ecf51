using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Membership;
using Pinyon.Observation;

namespace Pinyon.Etcd;

/// <summary>The members that have an entry in etcd. Each keeps its own alive, and all watch them.</summary>
/// <remarks>
/// It begins with this member alone and never waits for etcd. While etcd cannot be reached, the members stay as they
/// are.
/// </remarks>
internal sealed class EtcdMembership : IJoinedMembership, IAsyncDisposable
{
    // Two loops, each with a connection of its own to one of etcd's members, and with the next one after a failure:
    //
    //   announce   ask who has this name → grant a lease → put this member under it → renew it every third of its
    //              time. When the lease is lost, or the entry is not this member's any more, from the beginning.
    //   follow     list the members at revision R → watch from R + 1 on. When the watch ends, list again: etcd may have
    //              dropped revisions in between (compaction), and removals among them.

    /// <summary>How long a start waits for etcd.</summary>
    private static readonly TimeSpan LongestJoin = TimeSpan.FromSeconds(5);

    /// <summary>How long each of etcd's members may take to hear that this one leaves.</summary>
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

    // It was deleted, or another node of this name, which started at the same moment, wrote its own over it.
    private volatile bool _isEntryLost;

    /// <summary>Begins to announce this member, and to look for others.</summary>
    /// <param name="self">This member, with the address at which others reach it.</param>
    /// <param name="options">Where etcd is.</param>
    /// <param name="probe">Asks members whose entries have disappeared.</param>
    /// <param name="loggers">Where failures and returns of etcd are logged; null: nowhere.</param>
    /// <param name="time">The clock; null: the system's.</param>
    /// <exception cref="ArgumentException">An option that cannot be; the message says why.</exception>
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
            RepeatAsync("Announcing this member", AnnounceAsync), RepeatAsync("Watching the members", FollowAsync));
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
            // A conflict that shows from now on is logged; one that came just now is this caller's.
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

    /// <summary>Leaves, if <see cref="LeaveAsync"/> was not called.</summary>
    public async ValueTask DisposeAsync()
    {
        await LeaveAsync();
        _members.Dispose();
        _endpoints.Dispose();
    }

    private static ulong DrawInstance() => BinaryPrimitives.ReadUInt64LittleEndian(RandomNumberGenerator.GetBytes(8));

    /// <summary>Tells the first of etcd's members that answers.</summary>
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
        // The entry says it first, so that no other member asks this one when its port is closed.
        using var limit = new CancellationTokenSource(FarewellTime, _time);
        ByteString entry = MemberEntries.Write(_self, MemberState.Left);
        await etcd.PutAsync(_entries.KeyOf(_self), entry, _lease, limit.Token);
        await etcd.RevokeAsync(_lease, limit.Token);
    }

    /// <summary>Runs a part again and again until this member ends.</summary>
    /// <param name="what">Its name in the log.</param>
    /// <param name="part">Resets the pause when it has what it wants: an etcd that is full or has no leader still
    /// answers some calls.</param>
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

    /// <summary>Another process that has this member's name and answers.</summary>
    private async Task<Member?> FindRivalAsync(EtcdConnection etcd, CancellationToken cancellationToken)
    {
        var (entries, _) = await etcd.ListAsync(_entries.Keys, cancellationToken);
        return entries.FirstOrDefault(entry => _entries.NameOf(entry.Key) == _self.Name) is { } entry
            && MemberEntries.Read(_self.Name, entry.Value) is { } known
            && await _probe.AskAsync(known.Address, cancellationToken) is { } found
            && found.Name == _self.Name && found.Instance != _self.Instance
                ? found
                : null;
    }

    private void Stop(NameTakenException conflict)
    {
        _ = _nameTaken.CancelAsync();   // first: JoinAsync ends with what follows, and its caller may look at it
        if (!_announced.TrySetException(conflict)) EtcdLog.NameTaken(_logger, conflict.Message);
        _listed.TrySetResult();   // JoinAsync waits for both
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
