using Microsoft.Extensions.Time.Testing;
using Pinyon.Entries;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Tests.Entries;

/// <summary>Tests how long an entry may be near-cached: until the earliest of its limits.</summary>
[Collection(typeof(RunsAlone))]
public sealed class EntryReaderTests : IDisposable
{
    private static readonly CacheKey Key = "k";

    private readonly FakeTimeProvider _time = new();
    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 1 << 20 });

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(0, 0, 0, ExpirationPolicy.MaxL1Lifetime)]
    [InlineData(4001, 0, 0, 4000)]
    [InlineData(0, 3000, 0, 1000)] // renewing the near-cache entry resets the time to idle
    [InlineData(60_001, 0, 5001, 5000)] // the refresh is due then
    [InlineData(60_001, 0, 1, 0)] // the entry is being reloaded
    public void The_near_cache_lifetime_never_exceeds_the_lifetime_of_the_entry(
        long expiresAt, long idle, long refreshAt, long expected)
    {
        // the monotonic time is 1
        var reader = new EntryReader(_store, new InvalidationWatermarks(bytes: 1 << 16), new MonotonicTime(_time));
        var prefix = new EntryPrefix { RefreshAt = refreshAt, ExpiresAt = expiresAt };
        var options = new WriteOptions(7, ExpiresAt: expiresAt, TimeToIdle: idle) { IsMarked = prefix.IsNeeded };
        byte[] value = prefix.IsNeeded ? prefix.Encode("v"u8) : "v"u8.ToArray();
        _store.Write(new EntryKey("k"u8), value, options, now: 1);

        EntryHeader entry = reader.Peek(Key);

        (entry.State, entry.GetCopyLifetime()).ShouldBe((EntryState.Found, expected));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Peek_returns_the_metadata_of_a_large_value_without_copying_the_value(bool isTagged)
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 32 << 20 });
        var reader = new EntryReader(store, new InvalidationWatermarks(bytes: 1 << 16), new MonotonicTime(_time));
        byte[] value = new byte[4 << 20];
        byte[] tags = TagList.Encode([new string('t', 255), "tree"]);
        var prefix = new EntryPrefix { RefreshAt = isTagged ? 5000 : 0, ExpiresAt = 9000, Tags = isTagged ? tags : [] };
        var options = new WriteOptions(7, Flags: 3, ExpiresAt: 9000, TimeToIdle: 8000) { IsMarked = isTagged };
        store.Write(new EntryKey("k"u8), isTagged ? prefix.Encode(value) : value, options, now: 1);
        var buffer = new EntryBuffer(int.MaxValue);
        reader.Read(Key, ref buffer, out EntryHeader whole);

        long before = Allocations.OnThisThread();
        EntryHeader entry = reader.Peek(Key, out EntryAttributes attributes);
        long allocated = Allocations.OnThisThread() - before;

        allocated.ShouldBeLessThan(8 << 10);
        entry.ShouldBe(whole);
        (entry.Length, entry.TimeToIdle, entry.ExpiresAt, entry.RefreshAt)
            .ShouldBe((4 << 20, 8000, 9000, prefix.RefreshAt));
        attributes.Tags.ToArray().ShouldBe(isTagged ? tags : []);
    }

    [Fact]
    public void Peek_returns_all_tags_of_the_longest_possible_tag_list()
    {
        var reader = new EntryReader(_store, new InvalidationWatermarks(bytes: 1 << 16), new MonotonicTime(_time));
        byte[] tags = TagList.Encode([.. Enumerable.Repeat(new string('t', 255), 16)]);
        byte[] stored = new EntryPrefix { RefreshAt = 5, ExpiresAt = 9000, Tags = tags }.Encode(new byte[10_000]);
        _store.Write(new EntryKey("k"u8), stored, new WriteOptions(7) { IsMarked = true }, now: 1);

        EntryHeader entry = reader.Peek(Key, out EntryAttributes attributes);

        attributes.Tags.ToArray().ShouldBe(tags);
        entry.Length.ShouldBe(10_000);
    }

    [Fact]
    public void A_read_reports_a_value_above_the_length_limit_as_too_large()
    {
        var reader = new EntryReader(_store, new InvalidationWatermarks(bytes: 1 << 16), new MonotonicTime(_time));
        _store.Write(new EntryKey("k"u8), "value"u8, new WriteOptions(7), now: 1);

        reader.GetLength(Key).ShouldBe(5);
        reader.GetLength(new CacheKey("absent")).ShouldBe(0);
        foreach (int maxLength in new[] { 4, 5 })
        {
            var buffer = new EntryBuffer(maxLength);
            reader.Read(Key, ref buffer, out _);
            (buffer.IsTooLarge, buffer.Value.Length).ShouldBe(maxLength == 4 ? (true, 0) : (false, 5));
        }
    }
}
