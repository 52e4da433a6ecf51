using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Replication;

/// <summary>
/// Reports the reads of one group's entries to their replicas and migration targets, so that those members neither
/// evict nor expire the entries that are in use. Also applies the reports that this node receives.
/// </summary>
internal sealed class ReadReporter
{
    // A read only marks its entry in the store's read log. The maintenance then sends the logged keys in batches:
    //
    //   owner                                                   replica
    //   x and y were read ── version, frequency, idle time ───► promotes x and extends its idle time
    //                     ◄─ x: found, y: not found ─────────── has evicted y, or y has expired
    //   queues y          ── Replicate y ─────────────────────► stores y as a frequently used entry
    //
    // Reports carry the entry's state, not a number of reads, so they can be lost, repeated or reordered. Forwarding
    // every read would cost in proportion to the read rate, and a sample would miss a session that is read once a
    // minute. Eviction cannot be left to the owner, because a replica shares its memory with the entries that it owns.
    //
    // A message costs both members far more than an item does, so a few reads wait for others. Only a read that
    // postpones an expiration never waits, because a failover would make its entry expire early.

    private const int MinBatchSize = 64;
    private const long MaxDelayMilliseconds = 900; // With the wait for a tick, this is a second.

    private readonly EntryStore _store;
    private readonly EntryReader _reader;
    private readonly ReplicationSender _entrySender;
    private readonly ViewPublisher _views;
    private readonly NodeContext _node;
    private readonly ReadReportPeriod _period;
    private readonly ReadReportSender _reportSender;
    private readonly List<(LoggedRead Read, long TakenAt)> _waiting = [];
    private long _sendAt;

    /// <summary>Creates the reporter of a group.</summary>
    /// <param name="store">The group's store.</param>
    /// <param name="reader">Assigns the logged keys to their slots.</param>
    /// <param name="entrySender">Sends the entries that a replica lacks.</param>
    /// <param name="views">Publishes the cluster view.</param>
    /// <param name="node">The shared services of this node.</param>
    public ReadReporter(
        EntryStore store,
        EntryReader reader,
        ReplicationSender entrySender,
        ViewPublisher views,
        NodeContext node)
    {
        _store = store;
        _reader = reader;
        _entrySender = entrySender;
        _views = views;
        _node = node;
        _period = new ReadReportPeriod(store);
        _reportSender = new ReadReportSender(entrySender.Group, PeerOperation.ReportReads, node)
        {
            OnReply = ResendMissing,
        };
    }

    /// <summary>Whether other members store replicas of the group's entries.</summary>
    public bool HasReplicas => _entrySender.Counts.Highest > 0 && !_views.Current.Links.IsEmpty;

    /// <summary>Reports a batch of the reads that the store has logged. Not thread-safe.</summary>
    public void Tick()
    {
        bool hasRecipients = HasReplicas || _views.Current.States.Recipients.Length > 0;
        _store.SetReadLogging(hasRecipients);
        if (!hasRecipients) _waiting.Clear();
        if (!hasRecipients || _reportSender.IsBackedUp) return;

        if (_period.TryStartNext(_node.Time.Now)) _store.StartReadLogPeriod();
        long now = _node.EntryTime.Now;
        List<LoggedRead> reads = _store.TakeLoggedReads(now);
        _period.CountReports(reads.Count);
        if (_waiting.Count == 0) _sendAt = _node.Time.Now + MaxDelayMilliseconds;
        if (MayWait(reads))
        {
            foreach (LoggedRead read in reads) _waiting.Add((read, now));
            return;
        }

        ClusterView view = _views.Current;
        foreach ((LoggedRead read, long takenAt) in _waiting) AddReport(view, read, delay: now - takenAt);
        foreach (LoggedRead read in reads) AddReport(view, read, delay: 0);
        _waiting.Clear();
        _reportSender.Flush(view.RingChecksum);
    }

    /// <summary>Applies another member's report to the local copies of the entries.</summary>
    /// <returns>For each item, <c>Found</c>, or <c>NotFound</c> if a replica's copy is missing or older.</returns>
    public PeerResult[] Receive(PeerRequest request)
    {
        long now = _node.EntryTime.Now;
        var results = new PeerResult[request.Items.Length];
        for (int i = 0; i < results.Length; i++)
        {
            var state = (ReadReport)request.Items[i].Detail!;
            var usage = new EntryUsage(state.Frequency, state.IdleRemaining);
            bool isFound = _store.MergeUsage(request.Items[i].Key.StoreKey, state.Version, usage, now);

            // An owner asks for no copy, because the sender may have missed the write that this node has evicted.
            bool needsCopy = !isFound && !_views.Current.IsServing(request.Items[i].Key.Slot);
            results[i] = new PeerResult(needsCopy ? PeerStatus.NotFound : PeerStatus.Found);
        }

        return results;
    }

    // A single read, as in a scan, does not justify sending the value. An entry with a time to idle is the exception,
    // because every read promises that the entry stays for that time.
    private static bool IsWorthResending(ReadReport state) =>
        state.Frequency is AccessFrequency.Repeatedly || state.IdleRemaining > 0;

    private bool MayWait(List<LoggedRead> reads) =>
        _waiting.Count + reads.Count < MinBatchSize
        && _node.Time.Now < _sendAt
        && !reads.Exists(static read => read.IsIdleRestart);

    private void AddReport(ClusterView view, in LoggedRead read, long delay)
    {
        CacheKey key = _reader.CreateKey(read.Key.Span);
        var report = new ReadReport(read.Version, read.Usage.Frequency, Math.Max(read.Usage.IdleRemaining - delay, 0));
        var item = new PeerItem(key) { Detail = report };
        foreach (PeerSlots peer in view.States.Recipients)
        {
            if (!_entrySender.IsRecipient(peer, key.Slot)) continue;
            if (peer.IsUp && view.FindLink(peer.Member.Name) is { } member)
            {
                _reportSender.Add(member, item);
            }
            else if (report.IdleRemaining > 0 && HasReplicas)
            {
                // The member's copy can idle out before the member returns.
                _entrySender.Mark(peer.Member.Name, new ReplicaWrite(key, read.Version) { IsCopy = true });
            }
        }
    }

    private void ResendMissing(MemberLink member, PeerRequest request, PeerReply reply)
    {
        for (int i = 0; i < request.Items.Length; i++)
        {
            CacheKey key = request.Items[i].Key;
            var state = (ReadReport)request.Items[i].Detail!;
            if (reply.Results[i].Status is not PeerStatus.NotFound || !IsWorthResending(state)) continue;
            _entrySender.Mark(member.Member.Name, new ReplicaWrite(key, state.Version) { IsCopy = true });
        }
    }
}
