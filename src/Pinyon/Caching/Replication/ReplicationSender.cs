using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Values;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Replication;

/// <summary>
/// Sends one group's entries to other members, for waiting writes, replication streams and scans. It reads each entry's
/// current state at the time of sending.
/// </summary>
/// <param name="options">The group's options.</param>
/// <param name="entries">Reads the group's entries for replication.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="context">The replication streams of this node.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicationSender(
    GroupOptions options, ReplicaStore entries, ViewPublisher views, ReplicationContext context, NodeContext node)
    : IReplicationSource, IDisposable
{
    /// <summary>How long to wait for a member to accept entries for which no writer waits.</summary>
    private static readonly TimeSpan BackgroundTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The minimum delay before a large value is sent again to a replica that had no space for it.</summary>
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan TombstoneLifetime = TimeSpan.FromMilliseconds(ExpirationPolicy.TombstoneLifetime);

    /// <summary>The slowest network for which the timeout of a large value in the background allows.</summary>
    private const double MinBackgroundBytesPerSecond = 4 << 20;

    /// <summary>
    /// The size of keys and values, in bytes, at which no more entries are added to a call. Even with one more entry,
    /// the call stays below the limit that members accept.
    /// </summary>
    private const long MaxBytesPerCall = 4 << 20;

    private const int InitialBatchCapacity = 512;

    private readonly CancellationTokenSource _disposed = new();

    /// <summary>The large collections that are being sent, and the results that their receivers will return.</summary>
    private readonly ConcurrentDictionary<(string Member, CacheKey Key), Task<ReplicaResult?>> _transfers = new();
    private int _transferCount;
    private ulong _lastDeleteVersion;
    private volatile ReplicaCounts _counts = new(options.ReplicaCount);

    public string Group => options.Name;

    /// <summary>The group's replica count on each member, which determines the members that receive a write.</summary>
    public ReplicaCounts Counts
    {
        get => _counts;
        set => _counts = value;
    }

    /// <summary>Whether the group has been dropped, or the node is shutting down.</summary>
    public bool IsDisposed => _disposed.IsCancellationRequested;

    /// <summary>The number of entries that replicas have accepted, counted once per replica.</summary>
    public StripedCounter Replicated { get; } = new();

    /// <summary>The number of entries that a replica did not accept, counted once per replica.</summary>
    public StripedCounter Skipped { get; } = new();

    /// <summary>The time at which a replica has last rejected an entry that will not be sent again.</summary>
    public long LastRejectedAt { get; private set; } = long.MinValue;

    /// <summary>The version of the latest delete by this node that the other side of an outage may lack.</summary>
    public ulong LastDeleteVersion => Volatile.Read(ref _lastDeleteVersion);

    /// <summary>
    /// Returns true if a write must be retried, because the member did not reply, is not ready for it, or still
    /// lacks the entry.
    /// </summary>
    public static bool NeedsRetry(ReplicaResult? result) =>
        result is null or { Status: PeerStatus.Busy or PeerStatus.Refused or PeerStatus.NotFound };

    /// <summary>Records a delete that this node has applied as the key's owner.</summary>
    public void RecordDelete(ulong version)
    {
        // A node that is draining its yielded slots has returned, and may already have got other slots back.
        SlotStates states = views.Current.States;
        if (!states.Yielded.Overlaps(states.Draining)) Atomic.Raise(ref _lastDeleteVersion, version);
    }

    /// <summary>Returns whether a member receives the group's writes to a slot.</summary>
    public bool IsRecipient(PeerSlots peer, int slot) => GetSlots(peer).Contains(slot);

    /// <summary>Returns the slots whose writes to this group a member receives.</summary>
    public SlotSet GetSlots(PeerSlots peer) => peer.Outgoing[Counts.GetCount(peer.Member.Name)];

    /// <summary>Returns whether a large collection of a slot is being sent to a member.</summary>
    public bool IsSendingCollection(string member, int slot) =>
        Volatile.Read(ref _transferCount) > 0 && HasTransfer(member, slot);

    /// <summary>Returns the slots whose entries of this group a member receives.</summary>
    public SlotSet GetSlotsReplicatedTo(string member) =>
        views.Current.States.FindPeer(member)?.Outgoing[Counts.GetCount(member)] ?? SlotSet.Empty;

    /// <summary>Returns the replication stream to a member, or null if the member has just been forgotten.</summary>
    public ReplicationStream? FindStream(string member) => context.Streams.GetValueOrDefault(member);

    /// <summary>Queues writes in the replication stream to a member.</summary>
    public void Mark(string member, params ReadOnlySpan<ReplicaWrite> writes) => FindStream(member)?.Mark(this, writes);

    /// <summary>Sends writes to a member, in calls of a few megabytes each.</summary>
    /// <param name="link">The link to the member.</param>
    /// <param name="call">Has the writes, and receives the results.</param>
    /// <param name="writerDeadline">The time until which a writer waits for all calls, or null if none waits.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask ReplicateAsync(MemberLink link, ReplicaCall call, Deadline? writerDeadline)
    {
        List<ReplicaWrite> writes = call.Writes;
        List<ReplicaResult?> results = call.Results;
        CollectionsMarshal.SetCount(results, writes.Count);
        CollectionsMarshal.AsSpan(results).Clear();
        CancellationToken cancellationToken = writerDeadline is null ? _disposed.Token : CancellationToken.None;
        try
        {
            // 1. Send batches of small values and patches, and leave out the large values.
            for (int next = 0; next < writes.Count && link.State is not LinkState.Down;)
            {
                if (TryReadBatch(link.Member.Name, CollectionsMarshal.AsSpan(writes)[next..], out PeerItem[] items))
                {
                    PeerReply reply = await SendItemsAsync(link, items, writerDeadline, cancellationToken);
                    for (int i = 0; i < items.Length; i++) results[next + i] = ReplicaResult.From(reply, i);
                    next += items.Length;
                }
                else
                {
                    results[next++] = new ReplicaResult(PeerStatus.NotFound);
                }
            }

            // 2. Send the entries that the member still lacks one by one. That covers a key's other writes too.
            Dictionary<CacheKey, ReplicaResult>? resent = null;
            for (int i = 0; i < writes.Count && link.State is not LinkState.Down; i++)
            {
                if (results[i] is not { Status: PeerStatus.NotFound } missing) continue;
                resent ??= [];
                results[i] = resent.TryGetValue(writes[i].Key, out var last) && last.Version >= writes[i].Version
                    ? last
                    : await SendMissingAsync(link, writes[i], missing.Version, writerDeadline, cancellationToken);
                if (results[i] is { Status: PeerStatus.Stored } stored) resent[writes[i].Key] = stored;
            }
        }
        catch (PeerException)
        {
            // The results received before the failure remain valid, and the others stay null.
        }

        foreach (ReplicaResult? result in results) Count(result);
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<ReplicaWrite>> SendAsync(string member, IReadOnlyList<ReplicaWrite> writes)
    {
        SlotSet slots = IsDisposed ? SlotSet.Empty : GetSlotsReplicatedTo(member);
        var call = new ReplicaCall();
        List<ReplicaWrite> needed = call.Writes;
        needed.AddRange(writes);
        needed.RemoveAll(write => !slots.Contains(write.Key.Slot));
        if (needed.Count == 0 || views.Current.FindLink(member) is not { } link) return needed;
        try
        {
            await ReplicateAsync(link, call, writerDeadline: null);
            return call.Results.Exists(NeedsRetry) ? [.. needed.Where((_, i) => NeedsRetry(call.Results[i]))] : [];
        }
        catch (Exception exception) when (exception is OperationCanceledException or ObjectDisposedException)
        {
            return needed; // The link was closed, or the group is being disposed.
        }
    }

    /// <summary>
    /// Tells a member to drop its entries that may have been removed. Returns whether the member replied.
    /// </summary>
    public async Task<bool> TrySendAsync(string member, ForgottenRemovals removals)
    {
        if (views.Current.FindLink(member) is not { } link) return false;
        try
        {
            PeerItem[] items = [new PeerItem { Detail = removals }];
            await CallAsync(link, PeerOperation.DropEntries, items, BackgroundTimeout, CancellationToken.None);
            return true;
        }
        catch (PeerException)
        {
            return false;
        }
    }

    /// <summary>Sends one replication request for this group, without retries.</summary>
    /// <exception cref="PeerException">The member did not reply in time.</exception>
    public ValueTask<PeerReply> CallAsync(
        MemberLink link, PeerOperation operation, PeerItem[] items, TimeSpan timeout, CancellationToken cancellation)
    {
        // The member accepts delayed entries, but only within the tombstone lifetime. After that, they could resurrect
        // removed keys.
        ClusterView view = views.Current;
        ulong now = node.Clock.Now;
        ulong notAfter = HybridClock.Add(Math.Max(now, link.ImplausibleClock), TombstoneLifetime);
        var header = new PeerHeader(view.RingChecksum, now, IsRedirected: false, notAfter) { Sender = view.Self.Name };
        return link.SendAsync(new PeerRequest(operation, Group, header, items), timeout, cancellation);
    }

    /// <summary>Cancels background replication. Calls for which a writer is waiting continue.</summary>
    public void Dispose() => _disposed.Cancel();

    /// <summary>Adds one result of a call to the replication counters.</summary>
    private void Count(in ReplicaResult? result)
    {
        if (result?.Status is PeerStatus.Stored) Replicated.Add(1);
        if (NeedsRetry(result) || result?.Status is PeerStatus.Stored or PeerStatus.ConditionFailed) return;

        Skipped.Add(1);
        LastRejectedAt = node.Time.Now;
    }

    private ValueTask<PeerReply> SendItemsAsync(
        MemberLink link, PeerItem[] items, Deadline? writerDeadline, CancellationToken cancellationToken)
    {
        if (!link.Understands(FileDescription.MinProtocolVersion)) entries.OmitFiles(items);
        entries.MarkDropped(items);
        TimeSpan timeout = writerDeadline?.Remaining ?? BackgroundTimeout;
        return CallAsync(link, PeerOperation.Replicate, items, timeout, cancellationToken);
    }

    // Sends the patches that follow the member's version if possible, and otherwise the whole state.
    private async Task<ReplicaResult?> SendMissingAsync(
        MemberLink link, ReplicaWrite write, ulong memberVersion, Deadline? deadline, CancellationToken cancellation)
    {
        if (await SendPatchesAsync(link, write, memberVersion, deadline, cancellation) is { } patched) return patched;
        if (entries.TryRead(write, out PeerItem item))
        {
            return ReplicaResult.From(await SendItemsAsync(link, [item], deadline, cancellation));
        }

        return entries.IsCollection(write.Key)
            ? await SendCollectionAsync(link, write, deadline, cancellation)
            : await SendLargeValueAsync(link, write, deadline, cancellation);
    }

    // Returns null if the member needs the whole value.
    private async Task<ReplicaResult?> SendPatchesAsync(
        MemberLink link, ReplicaWrite write, ulong memberVersion, Deadline? deadline, CancellationToken cancellation)
    {
        if (memberVersion == 0) return null;
        if (entries.ReadPatches(write, link.Member.Name, memberVersion) is not { } patches) return null;
        var result = ReplicaResult.From(await SendItemsAsync(link, [patches], deadline, cancellation));
        return result.Status is PeerStatus.NotFound ? null : result;
    }

    // Sending a collection can take longer than a writer waits, and every write meanwhile finds that the member lacks
    // the value. All senders therefore share one transfer, which outlives their deadlines, and then send the patches
    // that follow it. Writers wait for the transfer, which slows them down so that the log retains those patches.
    //
    // Returns null if the deadline has passed or the transfer has failed.
    private async Task<ReplicaResult?> SendCollectionAsync(
        MemberLink link, ReplicaWrite write, Deadline? deadline, CancellationToken cancellation)
    {
        while (deadline?.Remaining != TimeSpan.Zero)
        {
            Task<ReplicaResult?> transfer = GetOrStartTransfer(link, write, out bool isStarted);
            ReplicaResult? result;
            try
            {
                TimeSpan timeout = deadline?.Remaining ?? Timeout.InfiniteTimeSpan;
                result = await transfer.WaitAsync(timeout, node.TimeProvider, cancellation);
            }
            catch (TimeoutException)
            {
                return null;
            }

            // Another sender's transfer may have read the collection before this write.
            if (isStarted || result is null) return result;
            if (result is not { Status: PeerStatus.Stored } stored) continue;
            if (stored.Version >= write.Version) return stored;
            if (await SendPatchesAsync(link, write, stored.Version, deadline, cancellation) is { } patched)
            {
                return patched;
            }
        }

        return null;
    }

    private Task<ReplicaResult?> GetOrStartTransfer(MemberLink link, ReplicaWrite write, out bool isStarted)
    {
        var completion = new TaskCompletionSource<ReplicaResult?>();
        (string Member, CacheKey Key) id = (link.Member.Name, write.Key.Copy());
        Task<ReplicaResult?> transfer = _transfers.GetOrAdd(id, completion.Task);
        isStarted = transfer == completion.Task;
        if (!isStarted) return transfer;

        Interlocked.Increment(ref _transferCount);
        node.Tasks.Observe(TransferAsync());
        return transfer;

        async Task TransferAsync()
        {
            ReplicaResult? result = null;
            try
            {
                result = await SendLargeValueAsync(link, write with { Key = id.Key }, null, _disposed.Token);
            }
            catch (Exception error)
                when (error is PeerException or OperationCanceledException or ObjectDisposedException)
            {
                // The senders retry, as they do after any call without a reply.
            }
            catch (OutOfMemoryException error)
            {
                // The replica is healthy, so the writers must fail instead of skipping it.
                completion.SetException(error);
            }
            finally
            {
                _transfers.TryRemove(id, out _);
                Interlocked.Decrement(ref _transferCount);
                completion.TrySetResult(result);
            }
        }
    }

    private bool HasTransfer(string member, int slot) =>
        _transfers.Any(transfer => transfer.Key.Member == member && transfer.Key.Key.Slot == slot);

    // A large value is streamed from pinned store memory, and the store limits how much can be pinned at once. The
    // replica receives the value directly into its store, which is limited too. Two owners that each pin a value and
    // wait for the other to receive it could therefore deadlock:
    //
    //   a pins x ──────────────────────────────► b has no space until y is sent
    //   a has no space until x is sent ◄──────── b pins y
    //
    // To prevent that, a replica without space replies "busy" immediately, and the owner unpins the value and retries
    // after a delay. No member waits for another while it holds a pin.
    //
    // Returns the result of the last attempt, or null if this node could not pin the value in time.
    private async Task<ReplicaResult?> SendLargeValueAsync(
        MemberLink link, ReplicaWrite write, Deadline? writerDeadline, CancellationToken cancellationToken)
    {
        Deadline deadline = writerDeadline ?? Deadline.After(BackgroundTimeout, node.TimeProvider);
        for (int attempt = 1; ; attempt++)
        {
            if (await entries.OpenAsync(write, deadline.Remaining, cancellationToken) is not { } item) return null;
            TimeSpan timeout = deadline.Remaining;
            if (writerDeadline is null) timeout += TimeSpan.FromSeconds(item.Length / MinBackgroundBytesPerSecond);
            ReplicaResult result;
            using (item.Stream)
            {
                PeerReply reply = await CallAsync(link, PeerOperation.Replicate, [item], timeout, cancellationToken);
                result = ReplicaResult.From(reply);
            }

            if (result.Status is not PeerStatus.Busy || deadline.Remaining == TimeSpan.Zero) return result;
            await Task.Delay(GetRetryDelay(attempt), node.TimeProvider, cancellationToken);
        }
    }

    /// <summary>
    /// Returns a retry delay of one to eight times the minimum. It is derived from this node's name and the attempt
    /// number, so that two members do not keep colliding.
    /// </summary>
    private TimeSpan GetRetryDelay(int attempt)
    {
        ulong hash = StableHash.Of(Encoding.UTF8.GetBytes($"{views.Current.Self.Name}/{attempt}"));
        return MinRetryDelay * (1 + (hash % 8));
    }

    /// <summary>
    /// Reads the entries for one call, stopping at the size limit or before the first large value without patches.
    /// Returns false if that is the first value.
    /// </summary>
    private bool TryReadBatch(string member, ReadOnlySpan<ReplicaWrite> writes, out PeerItem[] items)
    {
        items = new PeerItem[Math.Min(writes.Length, InitialBatchCapacity)];
        int count = 0;
        for (long bytes = 0; count < writes.Length && bytes < MaxBytesPerCall; count++)
        {
            if (count == items.Length) Array.Resize(ref items, Math.Min(writes.Length, 2 * count));
            if (entries.ReadPatches(writes[count], member) is { } patches) items[count] = patches;
            else if (!entries.TryRead(writes[count], out items[count])) break;
            bytes += items[count].KeyBytes + items[count].Value.Length;
        }

        Array.Resize(ref items, count);
        return count > 0;
    }
}
