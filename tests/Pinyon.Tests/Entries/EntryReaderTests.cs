using Microsoft.Extensions.Time.Testing;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Store;

namespace Pinyon.Tests.Entries;

/// <summary>Tests how long an entry may be near-cached: until the earliest of its limits.</summary>
[Collection(typeof(RunsAlone))]
public sealed class EntryReaderTests : IDisposable
{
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

        EntryLookupResult lookup = reader.Lookup("k");

        (lookup.State, lookup.NearCacheLifetime).ShouldBe((EntryState.Found, expected));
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
        EntryLookupResult whole = reader.Lookup("k");

        long before = Allocations.OnThisThread();
        EntryLookupResult lookup = reader.Peek("k", out EntryMetadata metadata);
        long allocated = Allocations.OnThisThread() - before;

        allocated.ShouldBeLessThan(8 << 10);
        lookup.ShouldBe(whole with { Value = default });
        (metadata.Length, metadata.TimeToIdle, metadata.ExpiresAt, metadata.RefreshAt)
            .ShouldBe((4 << 20, 8000, 9000, prefix.RefreshAt));
        metadata.Tags.ToArray().ShouldBe(isTagged ? tags : []);
    }

    [Fact]
    public void Peek_returns_all_tags_of_the_longest_possible_tag_list()
    {
        var reader = new EntryReader(_store, new InvalidationWatermarks(bytes: 1 << 16), new MonotonicTime(_time));
        byte[] tags = TagList.Encode([.. Enumerable.Repeat(new string('t', 255), 16)]);
        byte[] stored = new EntryPrefix { RefreshAt = 5, ExpiresAt = 9000, Tags = tags }.Encode(new byte[10_000]);
        _store.Write(new EntryKey("k"u8), stored, new WriteOptions(7) { IsMarked = true }, now: 1);

        reader.Peek("k", out EntryMetadata metadata);

        metadata.Tags.ToArray().ShouldBe(tags);
        metadata.Length.ShouldBe(10_000);
    }

    [Fact]
    public void Lookup_reports_a_value_above_the_length_limit_as_too_large()
    {
        var reader = new EntryReader(_store, new InvalidationWatermarks(bytes: 1 << 16), new MonotonicTime(_time));
        _store.Write(new EntryKey("k"u8), "value"u8, new WriteOptions(7), now: 1);

        reader.GetLength("k").ShouldBe(5);
        reader.GetLength("absent").ShouldBe(0);
        reader.Lookup("k", maxBytes: 5).State.ShouldBe(EntryState.Found);
        reader.Lookup("k", maxBytes: 4).ShouldBe(new EntryLookupResult(EntryState.TooLarge, Version: 7));
    }
}
