using System.Text;
using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Replication;

/// <summary>
/// One attempt to replicate entries of a group to one member within a deadline, including the retries for clock
/// differences and for a busy replica.
/// </summary>
/// <param name="group">The name of the cache group.</param>
/// <param name="replica">The link to the receiving member.</param>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReplicationCall(string group, MemberLink replica, ViewPublisher views, NodeContext node)
{
    // A large value is streamed from pinned store memory, and the store limits how much can be pinned at once. The
    // replica receives the value directly into its store, which is limited too. Two owners that each pin a value and
    // wait for the other to receive it could therefore deadlock:
    //
    //   a pins x ──────────────────────────────► b has no space until y is sent
    //   a has no space until x is sent ◄──────── b pins y
    //
    // To prevent that, a replica without space replies "busy" immediately, and the owner unpins the value and retries
    // after a delay. No member waits for another while it holds a pin. The delays differ between members, so that two
    // of them do not keep colliding.

    /// <summary>The minimum delay before a large value is sent again to a replica that had no space for it.</summary>
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan TombstoneLifetime = TimeSpan.FromMilliseconds(ExpirationPolicy.TombstoneLifetime);

    private ulong _replicaClock;
    private ulong _notAfter;

    /// <summary>Whether the call runs in the background, with no writer waiting for it.</summary>
    public bool IsBackground { get; init; }

    public MemberLink Replica => replica;

    /// <summary>The total size of the keys and values sent so far, in bytes.</summary>
    public long BytesSent { get; private set; }

    /// <summary>The deadline for the replica's reply.</summary>
    public Deadline ReplyDeadline { get; set; }

    /// <summary>Returns the header of a replication request.</summary>
    /// <param name="view">The current cluster view.</param>
    /// <param name="now">This node's hybrid logical clock.</param>
    /// <param name="replicaClock">The receiver's clock, if it is known to be ahead.</param>
    public static PeerHeader CreateHeader(ClusterView view, ulong now, ulong replicaClock = 0)
    {
        // The replica accepts delayed entries, but only within the tombstone lifetime. After that, they could resurrect
        // removed keys.
        ulong notAfter = HybridClock.Add(Math.Max(now, replicaClock), TombstoneLifetime);
        return new PeerHeader(view.RingChecksum, now, IsRedirected: false, notAfter) { Sender = view.Self.Name };
    }

    /// <summary>
    /// Sends a batch of small entries, and resends those that the replica rejects because its clock is ahead.
    /// </summary>
    /// <param name="items">The entries to send.</param>
    /// <param name="results">
    /// Receives the result of each entry. An element stays null if there was no reply for it.
    /// </param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="PeerException">The replica did not reply in time.</exception>
    public async Task ReplicateAsync(
        PeerItem[] items, ArraySegment<PeerResult?> results, CancellationToken cancellationToken)
    {
        List<int> pending = [.. Enumerable.Range(0, items.Length)];
        for (int attempt = 1; pending.Count > 0 && attempt <= PeerRequest.MaxDeadlineRejections; attempt++)
        {
            PeerItem[] sent = attempt == 1 ? items : [.. pending.Select(index => items[index])];
            PeerReply reply = await SendAsync(sent, ReplyDeadline, cancellationToken);
            int[] sentIndexes = [.. pending];
            pending.Clear();
            for (int i = 0; i < sentIndexes.Length; i++)
            {
                results[sentIndexes[i]] = reply.Results[i];
                if (ShouldRetry(reply.Results[i])) pending.Add(sentIndexes[i]);
            }
        }
    }

    /// <summary>
    /// Streams one entry with a large value, and retries until the deadline while the replica has no space.
    /// </summary>
    /// <param name="write">The write to replicate.</param>
    /// <param name="entries">Opens the entry's value in the store.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <returns>The result of the last attempt, or null if this node could not pin the value in time.</returns>
    /// <exception cref="PeerException">The replica did not reply in time.</exception>
    public async Task<PeerResult?> ReplicateAsync(
        ReplicaWrite write, ReplicaStore entries, CancellationToken cancellationToken)
    {
        int refusals = 0;
        for (int attempt = 1; ; attempt++)
        {
            if (await entries.OpenAsync(write, ReplyDeadline.Remaining, cancellationToken) is not { } item) return null;
            PeerResult result;
            using (item.Stream)
            {
                result = (await SendAsync([item], GetDeadline(item), cancellationToken)).Results[0];
            }

            bool hasNoSpace = result.Status is PeerStatus.Busy;
            bool isExhausted = ReplyDeadline.Remaining == TimeSpan.Zero || attempt >= PeerRequest.MaxDeadlineRejections;

            // A replica that did not know the group has been sent its definition by now, but needs the value again.
            bool mayRetry = ShouldRetry(result) || (result.Status is PeerStatus.NoSuchGroup && attempt == 1);
            if (hasNoSpace ? ReplyDeadline.Remaining == TimeSpan.Zero : isExhausted || !mayRetry)
            {
                return result;
            }

            if (!hasNoSpace) continue;
            attempt--;
            await Task.Delay(GetRetryDelay(++refusals), node.TimeProvider, cancellationToken);
        }
    }

    /// <summary>
    /// Returns a retry delay of one to eight times the minimum. It is derived from this node's name and the attempt
    /// number, so that members use different sequences.
    /// </summary>
    private TimeSpan GetRetryDelay(int refusals)
    {
        ulong hash = MemberHash.Of(Encoding.UTF8.GetBytes($"{views.Current.Self.Name}/{refusals}"));
        return MinRetryDelay * (1 + (hash % 8));
    }

    // A background transfer gets extra time in proportion to its size, to allow for a slow network. After a timeout it
    // would have to start over.
    private Deadline GetDeadline(in PeerItem item) => IsBackground
        ? Deadline.After(
            ReplyDeadline.Remaining + TimeSpan.FromSeconds(item.Length / (double)(4 << 20)), node.TimeProvider)
        : ReplyDeadline;

    private ValueTask<PeerReply> SendAsync(
        PeerItem[] items, Deadline deadline, CancellationToken cancellationToken)
    {
        PeerHeader header = CreateHeader(views.Current, node.Clock.Now, _replicaClock);
        _notAfter = header.NotAfter;
        foreach (ref readonly PeerItem item in items.AsSpan()) BytesSent += item.Key.Bytes.Length + item.Length;
        var request = new PeerRequest(PeerOperation.Replicate, group, header, items);
        return replica.SendAsync(request, deadline.Remaining, cancellationToken);
    }

    // Returns true if the replica rejected an entry as past its deadline only because the replica's clock is ahead,
    // possibly by more than this node's clock would follow. The retry computes its deadline from the replica's clock.
    // An entry that was rejected because of its version is never retried.
    private bool ShouldRetry(in PeerResult result)
    {
        bool isReplicaClockAhead = result.Status is PeerStatus.DeadlineExceeded && result.RejectionClock > _notAfter;
        if (isReplicaClockAhead) _replicaClock = Math.Max(_replicaClock, result.RejectionClock);
        return isReplicaClockAhead;
    }
}
