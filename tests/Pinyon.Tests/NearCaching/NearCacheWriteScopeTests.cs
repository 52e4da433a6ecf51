using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;

namespace Pinyon.Tests.NearCaching;

/// <summary>
/// Tests the end of a write: which lease holders stay tracked, and that near caching is granted again.
/// </summary>
public sealed class NearCacheWriteScopeTests : IDisposable
{
    private const ulong Holder = 2;

    private readonly PeerItem[] _items = [new("k")];
    private static readonly KeyLockTable Locks = new(new MonotonicTime(TimeProvider.System));

    private readonly TrackingTable _table = new(new MemoryBudget(1 << 20), Locks, countEntries: () => 0);

    public void Dispose() => _table.Dispose();

    [Theory]
    [InlineData(true, Holder)] // the lease holder may have missed the invalidation, so the next write repeats it
    [InlineData(false, 0ul)]
    public void Ending_a_write_keeps_the_lease_holders_that_were_not_notified(bool isAbandoned, ulong holders)
    {
        Grant().ShouldBeTrue();
        var write = NearCacheWriteScope.Begin(_table, _items, now: 100);
        write.Holders.ShouldBe(Holder);
        Grant().ShouldBeFalse();

        if (isAbandoned)
        {
            write.Abandon();
        }
        else
        {
            write.Dispose();
        }

        _table.GetHolders(_items[0].Key.Hash, now: 100).ShouldBe(holders);
        Enumerable.Range(0, 4).Any(_ => Grant()).ShouldBeTrue("it is over, and reads buy back what it cost");
    }

    private bool Grant() => _table.TryGrant(_items[0].Key.Hash, slot: 0, Holder, GrantReason.HotKey, now: 100);
}
