using Pinyon.Entries;
using Pinyon.NearCaching;

namespace Pinyon.Tests.NearCaching;

/// <summary>
/// Tests the owner's tracking: which lease holders a write must invalidate, and which gets may be near-cached.
/// </summary>
public sealed class TrackingTableTests
{
    private const ulong Key = 0xABCD;
    private const ulong B = 1;
    private const ulong C = 2;

    private readonly TrackingTable _table = new(bytes: 1 << 20);

    [Fact]
    public void Write_OfANearCachedKey_ReturnsAllLeaseHolders()
    {
        Grant(B, now: 100).ShouldBeTrue();
        Grant(C, now: 200).ShouldBeTrue();
        Grant(C, now: 200, key: Key + 1).ShouldBeTrue();

        _table.BeginWrite(Key, now: 300).ShouldBe(B | C);
        _table.BeginWrite(Key + 1, now: 300).ShouldBe(C);
        _table.BeginWrite(Key + 2, now: 300).ShouldBe(0ul);
    }

    [Fact]
    public void Write_InProgress_BlocksAllGrants()
    {
        Grant(B, now: 100);
        ulong first = _table.BeginWrite(Key, now: 200);
        ulong second = _table.BeginWrite(Key, now: 200);
        second.ShouldBe(first, "no lease holder was invalidated yet");

        GrantOften(B).ShouldBeFalse();
        _table.EndWrite(Key, first);
        GrantOften(B).ShouldBeFalse("the second write is under way");
        _table.EndWrite(Key, second);

        _table.GetHolders(Key, now: 300).ShouldBe(0ul);
        GrantOften(B).ShouldBeTrue();
    }

    [Fact]
    public void Write_Abandoned_LeavesTheLeaseHoldersUnchanged()
    {
        Grant(B, now: 100);
        _table.BeginWrite(Key, now: 200);

        _table.EndWrite(Key, invalidatedHolders: 0);

        _table.GetHolders(Key, now: 300).ShouldBe(B);
    }

    [Theory]
    [InlineData(100 + ExpirationPolicy.MaxNearCacheLifetime + TrackingRecord.RetentionMilliseconds - 1, B)]
    [InlineData(100 + ExpirationPolicy.MaxNearCacheLifetime + TrackingRecord.RetentionMilliseconds, 0)]
    public void Record_AfterItsGrantsExpire_IsRemoved(long now, ulong holders)
    {
        Grant(B, now: 100);

        _table.GetHolders(Key, now).ShouldBe(holders);
        _table.BeginWrite(Key, now).ShouldBe(holders);
    }

    [Fact]
    public void Grant_ColdKey_SucceedsOnlyForARecentLeaseHolder()
    {
        Grant(B, now: 100, isHot: false).ShouldBeFalse();
        _table.Count.ShouldBe(0);
        Grant(B, now: 100).ShouldBeTrue();

        Grant(C, now: 10_500, isHot: false).ShouldBeFalse();
        Grant(B, now: 10_500, isHot: false).ShouldBeTrue("near-cache hits are not counted in the owner's read rates");
        Grant(B, now: 30_000, isHot: false).ShouldBeFalse("it has not read for long");
    }

    [Fact]
    public void Grant_KeyWrittenMoreThanRead_IsNeverGrantedAgain()
    {
        Grant(B, now: 0).ShouldBeTrue();
        for (int now = 1; now < 1000; now++)
        {
            Write(now);
            Write(now);
            Grant(B, now).ShouldBeFalse($"round {now}");
        }
    }

    [Fact]
    public void Grant_AfterAWriteThatInvalidatedTwoLeaseHolders_WaitsForAsManyReads()
    {
        Grant(B, now: 0);
        Grant(C, now: 0);
        Write(now: 1);

        bool[] granted = [.. Enumerable.Range(2, 4).Select(now => Grant(B, now))];

        // Two reads precede the write, which costs one read plus one per lease holder. Two more make the balance
        // positive.
        granted.ShouldBe([false, true, true, true]);
    }

    [Fact]
    public void Grant_WhenTheTableIsFull_IsRejectedUntilRecordsExpire()
    {
        var table = new TrackingTable(bytes: 10 * TrackingTable.BytesPerRecord);
        for (ulong key = 0; key < 10; key++)
        {
            table.TryGrant(key, B, isHot: true, now: 5000).ShouldBeTrue();
        }

        table.TryGrant(10, B, isHot: true, now: 5000).ShouldBeFalse();
        table.TryGrant(9, C, isHot: true, now: 5000).ShouldBeTrue("tracked keys can have more lease holders");
        table.BeginWrite(10, now: 5000).ShouldBe(0ul);
        table.EndWrite(10, invalidatedHolders: 0);
        table.TryGrant(10, B, isHot: true, now: 16_000).ShouldBeTrue();
        table.Count.ShouldBe(1);
    }

    [Fact]
    public void WriteOfAll_InProgress_ReturnsEveryLeaseHolderAndBlocksAllGrants()
    {
        Grant(B, now: 100, key: 1);
        Grant(C, now: 100, key: 2);

        ulong holders = _table.BeginWriteAll(now: 200);

        holders.ShouldBe(B | C);
        GrantOften(B, key: 3).ShouldBeFalse();
        _table.EndWriteAll(holders);
        _table.GetHolders(1, now: 300).ShouldBe(0ul);
        _table.GetHolders(2, now: 300).ShouldBe(0ul);
        GrantOften(B, key: 3).ShouldBeTrue();
    }

    [Fact]
    public void Sweep_OfEveryStripe_RemovesExpiredRecords()
    {
        for (ulong key = 0; key < 1000; key++)
        {
            Grant(B, now: 0, key: key);
        }

        for (int i = 0; i < 256; i++)
        {
            _table.Sweep(now: 20_000);
        }

        _table.Count.ShouldBe(0);
    }

    private bool Grant(ulong holder, long now, bool isHot = true, ulong key = Key) =>
        _table.TryGrant(key, holder, isHot, now);

    private bool GrantOften(ulong holder, ulong key = Key) =>
        Enumerable.Range(0, 10).Any(_ => Grant(holder, now: 250, key: key));

    private void Write(long now) => _table.EndWrite(Key, _table.BeginWrite(Key, now));
}
