using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Pinyon.Etcd;

/// <summary>
/// A membership provider that discovers cluster members through etcd. Each member registers itself under an etcd lease,
/// renews that lease, and watches the registrations of all members.
/// </summary>
/// <remarks>
/// The member list initially contains only this member, and reading the list never waits for etcd. While etcd is
/// unreachable, the last known list stays in effect.
/// </remarks>
internal sealed class EtcdMembership : IJoinableMembershipProvider, IDiscovery, IAsyncDisposable, IDisposable
{
    // Two loops run in the background. Each has its own connection to an etcd server, and switches to the next endpoint
    // after a failure:
    //
    //   register   Check for a name conflict, create an etcd lease, write this member's key under the lease, and renew
    //              the lease at a third of its time to live. Write the key again when the list of peers grows. Start
    //              over if the lease or the key is lost.
    //   watch      List the members at revision R, and watch from R + 1. When the watch ends, list again, because etcd
    //              may have compacted revisions that contained removals.

    /// <summary>How long <see cref="JoinAsync"/> waits for etcd before the node starts without it.</summary>
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long the running members need to register again after an outage of etcd, which exceeds the longest delay of
    /// their <see cref="Backoff"/>.
    /// </summary>
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The timeout for deregistering this member when it leaves, applied to each etcd endpoint that is tried.
    /// </summary>
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(1);

    private readonly EtcdConnectionFactory _connectionFactory;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly TimeSpan _leaseTime;
    private readonly MemberRegistrationCodec _codec;
    private readonly Member _self;
    private readonly DiscoveredMemberList _members;
    private readonly RegistrationTable _registrations;
    private readonly IMemberProbe _probe;
    private readonly TaskCompletionSource _registered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _listed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _unavailable = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lazy<Task> _running;
    private ImmutableList<string> _peers;
    private volatile TaskCompletionSource _peerAdded = new();
    private ImmutableHashSet<Uri> _unavailableEndpoints = [];
    private long _leaseId;
    private long _registeredAt;
    private volatile bool _isRegistered;
    private volatile bool _hasStartedWithoutEtcd;

    /// <summary>The running node that is registered under this node's name, or null.</summary>
    private volatile Member? _conflictingMember;

    // True if this member's etcd key was deleted, or was overwritten by another node with the same name that started at
    // the same time.
    private volatile bool _isRegistrationLost;

    /// <summary>
    /// Creates the provider. It registers this member only in <see cref="JoinAsync"/>, when the peer port is open,
    /// because the other members would otherwise mark this member as down.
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
        if (options.Validate() is { } error) throw new ArgumentException(error, nameof(options));
        _probe = probe;
        _time = time ?? TimeProvider.System;
        _logger = new NonThrowingLogger((loggers ?? NullLoggerFactory.Instance).CreateLogger<EtcdMembership>());
        _leaseTime = options.LeaseTime;
        _connectionFactory = new EtcdConnectionFactory(options);
        _codec = new MemberRegistrationCodec(options.Cluster);
        _self = self.RunId != 0 ? self : self with { RunId = CreateRunId() };
        _members = new DiscoveredMemberList(_self, probe, _leaseTime, _time, _logger);
        _peers = [.. options.Peers];
        _registrations = new RegistrationTable(_self.Name, _peers);
        _running = new Lazy<Task>(() => Task.WhenAll(
            RunWithRetriesAsync("Registering this member", RegisterAsync),
            RunWithRetriesAsync("Watching the members", WatchMembersAsync)));
    }

    /// <inheritdoc/>
    public MembershipSnapshot Current => _members.Current;

    /// <inheritdoc/>
    public Member? ConflictingMember => _conflictingMember;

    /// <inheritdoc/>
    public string? Problem
    {
        get
        {
            if (_conflictingMember is { } other) return NameConflictException.DescribeSeparation(other);
            return _isRegistered
                ? null
                : "This node is not registered in etcd, so it may not know all members. Check that etcd is reachable.";
        }
    }

    /// <inheritdoc/>
    public FoundingObstacle? FoundingObstacle
    {
        get
        {
            if (!_hasStartedWithoutEtcd) return null;
            if (!_isRegistered || !_listed.Task.IsCompleted)
            {
                return new("this node is not registered in etcd", "Check that etcd is reachable.");
            }

            return _time.GetElapsedTime(Volatile.Read(ref _registeredAt)) < RecoveryTime
                ? new("etcd has only just answered", "Running members register again within seconds.")
                : null;
        }
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken) =>
        _members.WatchAsync(cancellationToken);

    /// <inheritdoc/>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        _ = _running.Value;
        var joined = Task.WhenAll(_registered.Task, _listed.Task);
        await Task.WhenAny(joined, _unavailable.Task).CompletesWithinAsync(JoinTimeout, _time, cancellationToken);
        if (joined.IsCompleted)
        {
            await joined;
            return;
        }

        // Give up waiting for etcd and mark the registration as complete, so that a name conflict that is found later
        // is logged instead of being thrown to a caller that has moved on. If the registration has already completed,
        // await it, so that a name conflict that was found just now is thrown.
        if (!_registered.TrySetResult()) await _registered.Task;
        _hasStartedWithoutEtcd = true;
        EtcdLog.JoinTimedOut(_logger);
    }

    /// <summary>
    /// Adds a registered node to this node's <see cref="EtcdOptions.Peers"/>, which merges the clusters of both nodes
    /// as soon as etcd has stored the list.
    /// </summary>
    /// <returns>False if no running node is registered under that name, or if this node has no list.</returns>
    public bool TryAddPeer(string name)
    {
        if (_peers.IsEmpty || _registrations.Find(name) is not { IsLive: true }) return false;
        AddPeers([name]);
        return true;
    }

    /// <inheritdoc/>
    public async Task LeaveAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        if (_stopping.IsCancellationRequested) return;
        await _stopping.CancelAsync();
        await _running.Value;
        _members.Leave();
        if (_leaseId != 0) await DeregisterAsync();
    }

    /// <summary>
    /// Leaves the cluster unless <see cref="LeaveAsync"/> was already called, and releases the provider's resources.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        await LeaveAsync();
        _members.Dispose();
        _connectionFactory.Dispose();
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => BlockingCall.Dispose(this);

    private void AddPeers(string[] names)
    {
        bool hasGrown = ImmutableInterlocked.Update(
            ref _peers, peers => names.Except(peers).ToArray() is [_, ..] added ? peers.AddRange(added) : peers);
        if (hasGrown) _peerAdded.TrySetResult();
    }

    private static ulong CreateRunId() => BinaryPrimitives.ReadUInt64LittleEndian(RandomNumberGenerator.GetBytes(8));

    /// <summary>
    /// Marks this member as left in etcd and revokes its etcd lease. Tries each endpoint until one succeeds.
    /// </summary>
    private async Task DeregisterAsync()
    {
        string reason = "";
        for (int i = 0; i < _connectionFactory.EndpointCount; i++)
        {
            using EtcdConnection etcd = _connectionFactory.Connect();
            try
            {
                await DeregisterAsync(etcd);
                return;
            }
            catch (RpcException exception)
            {
                reason = EtcdConnection.Describe(exception);
            }
        }

        EtcdLog.DeregistrationFailed(_logger, reason);
    }

    private async Task DeregisterAsync(EtcdConnection etcd)
    {
        // Mark this member as Left in etcd before revoking its etcd lease. Other members then know that it left on
        // purpose. If its registration simply disappeared, they would probe it to check whether it is still alive.
        using var timeout = new CancellationTokenSource(LeaveTimeout, _time);
        await PutRegistrationAsync(etcd, MemberState.Left, timeout.Token);
        await etcd.RevokeLeaseAsync(_leaseId, timeout.Token);
    }

    /// <summary>
    /// Runs an etcd operation repeatedly until this provider stops. Each attempt uses the next etcd endpoint, after a
    /// delay with exponential backoff.
    /// </summary>
    /// <param name="operationName">The operation's name, for log messages.</param>
    /// <param name="operation">
    /// The operation. It must reset the backoff only after all of its steps have succeeded. An etcd server that is full
    /// or has no leader still answers some calls, so an earlier reset would cause rapid retries.
    /// </param>
    private async Task RunWithRetriesAsync(
        string operationName, Func<EtcdConnection, Backoff, CancellationToken, Task> operation)
    {
        var backoff = new Backoff((int)_self.RunId);
        while (!_stopping.IsCancellationRequested)
        {
            using EtcdConnection etcd = _connectionFactory.Connect();
            try
            {
                await operation(etcd, backoff, _stopping.Token);
            }
            catch (Exception exception)
            {
                if (_stopping.IsCancellationRequested) return;
                if (backoff.IsFirstFailure)
                {
                    EtcdLog.OperationFailed(_logger, operationName, etcd.Endpoint, EtcdConnection.Describe(exception));
                }

                if (exception is RpcException { StatusCode: StatusCode.Unavailable }) RecordUnavailable(etcd.Endpoint);
            }

            await DelayAsync(backoff.NextDelay());
        }
    }

    private void RecordUnavailable(Uri endpoint)
    {
        ImmutableInterlocked.Update(ref _unavailableEndpoints, endpoints => endpoints.Add(endpoint));
        if (_unavailableEndpoints.Count == _connectionFactory.EndpointCount) _unavailable.TrySetResult();
    }

    private async Task RegisterAsync(EtcdConnection etcd, Backoff backoff, CancellationToken cancellationToken)
    {
        _isRegistered = false;
        _isRegistrationLost = false;
        if (await FindNameConflictAsync(etcd, cancellationToken) is { } conflictingMember)
        {
            YieldName(conflictingMember);
            return;
        }

        _leaseId = await etcd.GrantLeaseAsync(_leaseTime, cancellationToken);
        await PutRegistrationAsync(etcd, MemberState.Alive, cancellationToken);
        backoff.Reset();
        Volatile.Write(ref _registeredAt, _time.GetTimestamp());
        _isRegistered = true;
        _members.SetSeparated(false);
        _conflictingMember = null;
        EtcdLog.Registered(_logger, etcd.Endpoint);
        _registered.TrySetResult();
        do
        {
            await _peerAdded.Task.WaitAsync(_leaseTime / 3, _time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            if (_isRegistrationLost) return;
            if (!_peerAdded.Task.IsCompleted) continue;
            await PutPeersAsync(etcd, cancellationToken);

            // Every member watches every write, so nodes that start together are added in batches.
            await Task.Delay(_leaseTime / 5, _time, cancellationToken);
        }
        while (await etcd.RenewLeaseAsync(_leaseId, cancellationToken));
    }

    /// <summary>
    /// Writes the grown list of peers. A leave lets the write finish, because etcd could apply a cancelled write after
    /// the one that marks this member as left.
    /// </summary>
    private async Task PutPeersAsync(EtcdConnection etcd, CancellationToken stopping)
    {
        using var timeout = new CancellationTokenSource(Timeout.InfiniteTimeSpan, _time);
        await using CancellationTokenRegistration leave = stopping.Register(() => timeout.CancelAfter(LeaveTimeout));
        await PutRegistrationAsync(etcd, MemberState.Alive, timeout.Token);
    }

    private async Task PutRegistrationAsync(EtcdConnection etcd, MemberState state, CancellationToken cancellationToken)
    {
        // Reset the signal before reading the list, so that a concurrent addition is either written or signaled.
        Interlocked.Exchange(ref _peerAdded, new(TaskCreationOptions.RunContinuationsAsynchronously));
        ByteString entry = MemberRegistrationCodec.Serialize(_self, state, _peers);
        await etcd.PutAsync(_codec.GetKey(_self), entry, _leaseId, cancellationToken);
    }

    /// <summary>
    /// Checks for a name conflict. Returns the member that is registered in etcd under this member's name if it is a
    /// different process and responds to a probe; otherwise returns null.
    /// </summary>
    private async Task<Member?> FindNameConflictAsync(EtcdConnection etcd, CancellationToken cancellationToken)
    {
        var (entries, _) = await etcd.ListAsync(_codec.KeyPrefix, cancellationToken);
        Wire.KeyValue? sameName = entries.FirstOrDefault(entry => _codec.GetMemberName(entry.Key) == _self.Name);
        if (sameName is null) return null;
        if (MemberRegistrationCodec.Deserialize(_self.Name, sameName.Value)?.Member is not { } registered) return null;
        if (await _probe.ProbeAsync(registered.Address, cancellationToken) is not { } responder) return null;

        // Ignore a responder that is not the registered process. It has only taken over that process's address.
        bool isRegistered = responder.Name == registered.Name && responder.RunId == registered.RunId;
        return isRegistered && responder.RunId != _self.RunId ? responder : null;
    }

    /// <summary>
    /// Fails the join after a name conflict. If this node has already started, it lists only itself instead, until a
    /// later attempt to register finds the name free.
    /// </summary>
    private void YieldName(Member conflictingMember)
    {
        // Forget the etcd lease, so that leaving does not mark the other node's registration as left.
        _leaseId = 0;
        if (_registered.TrySetException(new NameConflictException(conflictingMember)))
        {
            // Stop waiting for the first member list from etcd too. JoinAsync waits for both that list and the
            // registration, and would otherwise not report the name conflict until it times out.
            _listed.TrySetResult();
            _stopping.Cancel();
            return;
        }

        bool isNew = _conflictingMember is null;
        _conflictingMember = conflictingMember;
        _members.SetSeparated(true);
        if (isNew) EtcdLog.NameConflict(_logger, NameConflictException.DescribeSeparation(conflictingMember));
    }

    private async Task WatchMembersAsync(EtcdConnection etcd, Backoff backoff, CancellationToken cancellationToken)
    {
        ByteString prefix = _codec.KeyPrefix;
        bool isRegistered = _registered.Task.IsCompleted;
        var (entries, revision) = await etcd.ListAsync(prefix, cancellationToken);
        _registrations.Clear();
        foreach (Wire.KeyValue entry in entries) Read(entry);
        if (isRegistered) CheckOwnRegistration();
        PublishMembers();
        _listed.TrySetResult();
        await foreach (IReadOnlyList<Wire.Event> changes in etcd.WatchAsync(prefix, revision + 1, cancellationToken))
        {
            backoff.Reset();
            foreach (Wire.Event change in changes)
            {
                if (change.Type is Wire.Event.Types.EventType.Put) Read(change.Kv);
                else Remove(_codec.GetMemberName(change.Kv.Key));
            }

            if (changes.Any(change => _codec.GetMemberName(change.Kv.Key) == _self.Name)) CheckOwnRegistration();
            PublishMembers();
        }
    }

    private void CheckOwnRegistration() => _isRegistrationLost = _registrations.Find(_self.Name)?.RunId != _self.RunId;

    private void Read(Wire.KeyValue entry)
    {
        string name = _codec.GetMemberName(entry.Key);
        if (MemberRegistrationCodec.Deserialize(name, entry.Value) is { } valid) _registrations.Put(valid);
        else EtcdLog.InvalidRegistration(_logger, name);
    }

    private void Remove(string name)
    {
        // One batch of changes can mark a member as left and delete it. Without the first, it would become suspect.
        if (_registrations.Find(name) is { IsLive: false }) PublishMembers();
        _registrations.Remove(name);
    }

    private void PublishMembers()
    {
        // A member that now belongs to another cluster is marked as left. If it merely disappeared from the list, it
        // would be probed, and stay a member for as long as it replies.
        MembershipSnapshot current = Current;
        ILookup<bool, Member> byMembership = _registrations.GroupByMembership(current.Members);

        // Another run's registration under this name can have the list of another deployment.
        bool hasOwnList = !_peers.IsEmpty && _registrations.Find(_self.Name)?.RunId == _self.RunId;
        if (hasOwnList) AddPeers(_registrations.FindListedMembers());

        IEnumerable<Member> departed = byMembership[false]
            .Where(member => current.Members.Any(known => known.Name == member.Name && known.IsLive))
            .Select(member => member with { State = MemberState.Left });
        _members.Replace([.. byMembership[true], .. departed]);
    }

    private async Task DelayAsync(TimeSpan time) =>
        await Task.Delay(time, _time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
