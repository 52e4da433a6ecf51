using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Views;

namespace Pinyon.Invalidation;

/// <summary>
/// Makes a group forget old removals by tag or prefix once that is safe, so that its table of invalidation watermarks
/// has space for any number of further removals.
/// </summary>
internal sealed class WatermarkPruner(
    InvalidationWatermarks watermarks,
    InvalidationSweeper sweeper,
    NearCache? nearCache,
    OutageHistory outages,
    ViewPublisher views,
    NodeContext node)
{
    // A watermark is needed as long as an entry that it invalidates could still be served. Such an entry can be in four
    // places:
    //
    //   in this node's store       The pruner waits for a complete sweep.
    //   in another member's store  That member has the watermark too, unless it was unreachable. The pruner pings all
    //                              members, and waits while any is unreachable.
    //   in a near cache or L1      L1 checks its entries just before watermarks are forgotten. The near cache is
    //                              emptied, unless all of its entries are younger than the watermarks.
    //   in a message or a load     ForgottenWatermarks identifies the entries that may be affected. A member sends such
    //                              an entry again, and the result of such a load is not stored.

    /// <summary>
    /// The number of maintenance ticks (1.5 s) for which the store must be swept and no member known to be unreachable.
    /// In that time a ping times out, a member that has returned receives the watermarks, and a lock-free reader checks
    /// an entry that it copied before the sweep. Counting ticks ignores the time for which the process was frozen.
    /// </summary>
    private const int SettleTicks = 15;

    private const int TicksPerAgeCheck = 100;

    private static readonly TimeSpan MaxAge = TimeSpan.FromMilliseconds(ExpirationPolicy.TombstoneLifetime);

    /// <summary>How long after a removal the near cache can still have an entry that was read before it.</summary>
    private static readonly TimeSpan MaxCopyAge =
        RemovalAnnouncement.Lifetime + TimeSpan.FromMilliseconds(ExpirationPolicy.MaxNearCacheLifetime);

    private ForgottenWatermarks? _selected;
    private int _settledTicks;
    private long _ticks;

    /// <summary>
    /// Whether a further removal should wait for the pruner. Removals never wait for an unreachable member.
    /// </summary>
    public bool IsLagging => watermarks.IsNearlyFull && !IsAnyMemberUnreachable;

    /// <summary>Whether the table is filling up, and the pruner is waiting for the sweep.</summary>
    public bool NeedsSweep => watermarks.IsHalfFull && sweeper.SweptRaiseCount < _selected?.RaiseCount;

    /// <summary>Whether a member is missing removals, and may return with the removed entries.</summary>
    public bool IsAnyMemberUnreachable => outages.FindLostMembers().Length > 0 || views.Current.Links.Any(link =>
        link is { State: LinkState.Down, IsStarting: false, HasHandedOverSlots: false }
        && !outages.HasLeft(link.Member.Name));

    /// <summary>Runs the periodic work. Calls must not run concurrently.</summary>
    public void Tick()
    {
        _selected ??= SelectWatermarks();
        if (_selected is null) return;
        if (sweeper.SweptRaiseCount < _selected.RaiseCount || IsAnyMemberUnreachable)
        {
            _settledTicks = 0;
            return;
        }

        if (_settledTicks == 0)
        {
            foreach (MemberLink link in views.Current.Links) link.StartProbe();
        }

        if (++_settledTicks < SettleTicks) return;
        if (HybridClock.Between(_selected.Version, node.Clock.Now) <= MaxCopyAge) nearCache?.InvalidateAll();
        watermarks.Forget(_selected);
        _selected = null;
        _settledTicks = 0;
    }

    // Selects the older half of a table that is half full, and otherwise the watermarks that exceed the maximum age.
    private ForgottenWatermarks? SelectWatermarks()
    {
        ulong version = 0;
        if (watermarks.IsHalfFull)
        {
            int count = watermarks.TagCount + watermarks.PrefixCount;
            version = watermarks.GetVersions().Order().ElementAtOrDefault(count / 2);
        }
        else if (++_ticks % TicksPerAgeCheck == 0)
        {
            version = FindHighestUpTo(HybridClock.Subtract(node.Clock.Now, MaxAge));
        }

        return version == 0 ? null : watermarks.BeginForgetting(version, node.Clock);
    }

    private ulong FindHighestUpTo(ulong limit) =>
        watermarks.GetVersions().Where(version => version <= limit).DefaultIfEmpty().Max();
}
