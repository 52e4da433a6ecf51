using Microsoft.Extensions.Time.Testing;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Tests.Operations;

/// <summary>
/// Tests the atomic updates of large values, which happen inside the store without an outside copy.
/// </summary>
[Collection(typeof(RunsAlone))]
public sealed class LargeValueUpdateTests : IDisposable
{
    private const int Large = 1_000_000;

    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 64 << 20 });
    private readonly TestEntries _entries;
    private readonly Random _random = new(1);

    public LargeValueUpdateTests()
    {
        var time = new FakeTimeProvider();
        _entries = new TestEntries(_store, new HybridClock(time), new MonotonicTime(time));
    }

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(Large, Large, 10)]                 // append
    [InlineData(Large, 0, 10)]
    [InlineData(Large, 70_000, 200_000)]
    [InlineData(Large, Large - 5, 10)]
    [InlineData(Large, Large + 100_000, 10)]       // a gap, which gets zeros
    [InlineData(100, 200_000, 1)] // the old value is small
    [InlineData(0, 200_000, 1)]
    [InlineData(65_530, 65_530, 7)] // the last byte makes the value large
    public void A_range_write_changes_only_the_given_bytes_of_a_large_value(int length, int offset, int count)
    {
        foreach (string[] tags in (string[][])[[], ["tree"]])
        {
            byte[] old = RandomBytes(length);
            byte[] bytes = RandomBytes(count);
            byte[] expected = new byte[Math.Max(length, offset + count)];
            old.CopyTo(expected, 0);
            bytes.CopyTo(expected, offset);
            SoilMemory(expected.Length);
            _entries.Apply(PeerOperation.Delete, new PeerItem("k"));
            if (length > 0) _entries.Apply(PeerOperation.Set, Item(old, tags));

            _entries.WriteRange("k", offset, bytes).ShouldBe(WriteStatus.Stored);

            PeerResult now = _entries.Apply(PeerOperation.Get, new PeerItem("k"));
            now.Value.Span.SequenceEqual(expected).ShouldBeTrue();
            if (tags.Length == 0 || length == 0) continue;
            _entries.Watermarks.RaiseTag("tree"u8, now.Version);
            _entries.Apply(PeerOperation.Get, new PeerItem("k")).Status.ShouldBe(PeerStatus.NotFound);
        }
    }

    [Fact]
    public void Appending_to_a_large_value_copies_nothing_out_of_the_store()
    {
        _entries.Apply(PeerOperation.Set, Item(RandomBytes(Large)));
        _entries.WriteRange("k", Large, new byte[10]);
        long before = Allocations.OnThisThread();

        for (int i = 1; i < 6; i++)
        {
            _entries.WriteRange("k", Large + (10 * i), new byte[10]).ShouldBe(WriteStatus.Stored);
        }

        (Allocations.OnThisThread() - before).ShouldBeLessThan(100_000);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void An_append_succeeds_without_space_for_both_the_old_and_the_new_value()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 4 << 20 });
        var time = new FakeTimeProvider();
        var entries = new TestEntries(store, new HybridClock(time), new MonotonicTime(time));
        byte[] old = RandomBytes(2_500_000);
        entries.Apply(PeerOperation.Set, Item(old)).Status.ShouldBe(PeerStatus.Stored);

        entries.WriteRange("k", old.Length, [7]).ShouldBe(WriteStatus.Stored);

        entries.Apply(PeerOperation.Get, new PeerItem("k")).Value.ToArray().ShouldBe([.. old, 7]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Changing_the_expiration_does_not_copy_a_large_value_out_of_the_store(bool hasRefreshTime)
    {
        byte[] value = RandomBytes(9 * Large);
        var prefix = new EntryPrefix { RefreshAt = hasRefreshTime ? 50_000 : 0, Tags = TagList.Encode(["tree"]) };
        _store.Write(new EntryKey("k"u8), prefix.Encode(value), new WriteOptions(1) { IsMarked = true }, now: 0);
        PeerItem[] changes =
        [
            new("k", TimeToLive: 90_000) { Update = new(PeerUpdateKind.Expire) },
            new("k") { Update = new(PeerUpdateKind.Expire) },
            new("k") { TimeToIdle = 80_000, Update = new(PeerUpdateKind.Idle) },
            new("k", TimeToLive: 20_000) { Update = new(PeerUpdateKind.ExpireAndIdle) },
        ];
        long before = Allocations.OnThisThread();

        foreach (PeerItem item in changes)
        {
            _entries.Apply(PeerOperation.Update, item).Status.ShouldBe(PeerStatus.Updated);
        }

        (Allocations.OnThisThread() - before).ShouldBeLessThan(Large);
        PeerResult changed = _entries.Apply(PeerOperation.Get, new PeerItem("k"));
        changed.TimeToLive.ShouldBeInRange(20_000, 20_001);
        changed.Value.Span.SequenceEqual(value).ShouldBeTrue();
        _entries.Watermarks.RaiseTag("tree"u8, changed.Version);
        _entries.Apply(PeerOperation.Get, new PeerItem("k")).Status.ShouldBe(PeerStatus.NotFound);
    }

    [Fact]
    public void An_increment_rejects_a_large_value_without_copying_it()
    {
        _entries.Apply(PeerOperation.Set, Item([.. Enumerable.Repeat((byte)'1', 9 * Large)], "tree"));
        long before = Allocations.OnThisThread();

        PeerResult result = Change(PeerUpdateKind.Increment, [], amount: 1);

        (Allocations.OnThisThread() - before).ShouldBeLessThan(Large);
        result.Status.ShouldBe(PeerStatus.NotANumber);
    }

    private static PeerItem Item(byte[] value, params string[] tags) => new("k", value)
    {
        Tags = [.. tags.Select(tag => (ReadOnlyMemory<byte>)System.Text.Encoding.ASCII.GetBytes(tag))],
    };

    private PeerResult Change(PeerUpdateKind kind, byte[] bytes, long amount = 0) =>
        _entries.Apply(PeerOperation.Update, Item(bytes) with { Update = new PeerUpdate(kind, amount) });

    /// <summary>Fills the memory that the next value will use with nonzero bytes.</summary>
    private void SoilMemory(int length)
    {
        byte[] dirt = new byte[length];
        dirt.AsSpan().Fill(0xFF);
        for (int i = 0; i < 4; i++) _entries.Apply(PeerOperation.Set, new PeerItem($"dirt-{i}", dirt));
        for (int i = 0; i < 4; i++) _entries.Apply(PeerOperation.Delete, new PeerItem($"dirt-{i}"));
    }

    private byte[] RandomBytes(int length)
    {
        byte[] bytes = new byte[length];
        _random.NextBytes(bytes);
        return bytes;
    }
}
