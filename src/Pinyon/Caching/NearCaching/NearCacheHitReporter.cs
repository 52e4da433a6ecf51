using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Views;

namespace Pinyon.NearCaching;

/// <summary>
/// Touches the keys that this node serves from its near cache or an L1 cache at their owners. Each owner counts the
/// touch as a read and reports it to the key's replicas. Otherwise the most frequently read keys would look unused.
/// </summary>
/// <param name="group">The name of the cache group.</param>
/// <param name="nearCache">The group's near cache and its queue of L1 hits.</param>
/// <param name="reader">Touches the keys that this node owns.</param>
/// <param name="period">Decides how often a key is touched again.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and counters.</param>
internal sealed class NearCacheHitReporter(
    string group,
    NearCacheCoordinator nearCache,
    EntryReader reader,
    ReadReportPeriod period,
    ViewPublisher views,
    NodeContext node)
{
    private const int MaxL1HitsPerTick = 2_048;

    /// <summary>
    /// The ticks between reports in a group without replicas. Only L1 hits are reported then, because a near-cache
    /// entry is read from its owner this often anyway.
    /// </summary>
    private const int TicksPerReportWithoutReplicas = 100;

    private readonly ReadReportSender _sender = new(group, PeerOperation.Touch, node);
    private long _ticks;

    /// <summary>Touches a batch of the keys that were served since the last call. Not thread-safe.</summary>
    /// <param name="hasReplicas">Whether the group has replicas.</param>
    public void Tick(bool hasReplicas)
    {
        nearCache.Cache.SetReadLogging(hasReplicas);
        int ticksPerReport = hasReplicas ? 1 : TicksPerReportWithoutReplicas;
        if (++_ticks % ticksPerReport != 0 || _sender.IsBackedUp) return;

        long now = node.Time.Now;
        if (period.TryStartNext(now))
        {
            nearCache.Cache.StartReadLogPeriod();
            nearCache.L1Hits.Period++;
        }

        ClusterView view = views.Current;
        List<LoggedRead> nearCacheHits = nearCache.Cache.TakeLoggedReads(now);
        foreach (LoggedRead hit in nearCacheHits) Touch(view, reader.CreateKey(hit.Key.Span));
        int maxL1Hits = MaxL1HitsPerTick * ticksPerReport;
        for (int i = 0; i < maxL1Hits && nearCache.L1Hits.TryTake(out byte[]? key); i++)
        {
            Touch(view, reader.CreateKey(key));
        }

        _sender.Flush(view.RingChecksum);
    }

    private void Touch(ClusterView view, in CacheKey key)
    {
        period.CountReports(1);
        var buffer = new EntryBuffer(maxLength: 0);
        if (view.IsServing(key.Slot)) reader.Read(key, ref buffer, out _);
        else if (view.FindLink(view.GetCurrentOwner(key.Slot).Name) is { } owner) _sender.Add(owner, new PeerItem(key));
    }
}
