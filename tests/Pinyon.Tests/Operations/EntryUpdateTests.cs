using System.Text;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Tests.Operations;

/// <summary>Tests atomic updates at the owner: the retained metadata, the results and the rejections.</summary>
public sealed class EntryUpdateTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 1 << 20 });
    private readonly HybridClock _clock;
    private readonly TestEntries _entries;

    public EntryUpdateTests()
    {
        _clock = new HybridClock(_time);
        _entries = new TestEntries(_store, _clock, new MonotonicTime(_time));
    }

    private static CacheKey Key => "pine";

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(PeerUpdateKind.Increment, "42")]
    internal void An_update_keeps_the_flags_times_and_tags_of_the_entry(PeerUpdateKind kind, string expected)
    {
        Set("41", timeToLive: 10_000, timeToIdle: 8_000, flags: 7, tags: ["tree"]);
        _time.Advance(TimeSpan.FromSeconds(4));

        PeerResult result = Update(kind, "1", amount: 1, flags: 9, timeToLive: 99);

        result.Status.ShouldBe(PeerStatus.Updated);
        PeerResult now = Get();
        (Text(now), now.Flags, now.TimeToLive, now.Version).ShouldBe((expected, 7U, 6_000, result.Version));
        _entries.Watermarks.RaiseTag("tree"u8, now.Version);
        Get().Status.ShouldBe(PeerStatus.NotFound, "the tag is still there");
    }

    [Theory]
    [InlineData(PeerUpdateKind.Increment, "1")]
    internal void An_update_of_a_missing_key_creates_an_entry_from_the_item(PeerUpdateKind kind, string expected)
    {
        PeerResult result = Update(kind, "", amount: 1, flags: 9, timeToLive: 500);

        result.Status.ShouldBe(PeerStatus.Stored);
        PeerResult now = Get();
        (Text(now), now.Flags, now.TimeToLive, now.Version).ShouldBe((expected, 9U, 500, result.Version));
    }

    [Theory]
    [InlineData(PeerUpdateKind.Expire)]
    [InlineData(PeerUpdateKind.ExpireAndIdle)]
    internal void Changing_the_expiration_of_a_missing_key_does_nothing(PeerUpdateKind kind)
    {
        Update(kind, "", timeToLive: 500).ShouldBe(new PeerResult(PeerStatus.NotFound));
        Set("nut", timeToLive: 1_000);
        _time.Advance(TimeSpan.FromSeconds(2));

        Update(kind, "", timeToLive: 500).ShouldBe(new PeerResult(PeerStatus.NotFound), "expired");
        Get().Status.ShouldBe(PeerStatus.NotFound);
    }

    [Fact]
    public void Incrementing_an_expired_entry_starts_from_zero()
    {
        Set("41", timeToLive: 1_000);
        _time.Advance(TimeSpan.FromSeconds(2));

        Text(Update(PeerUpdateKind.Increment, "", amount: 1)).ShouldBe("1");
    }

    [Fact]
    public void Expire_sets_the_time_to_live_and_keeps_the_time_to_idle()
    {
        ulong before = Set("nut", timeToLive: 1_000, timeToIdle: 5_000);

        PeerResult result = Update(PeerUpdateKind.Expire, "", timeToLive: 60_000);

        result.Status.ShouldBe(PeerStatus.Updated);
        result.Version.ShouldBeGreaterThan(before);
        Get().TimeToLive.ShouldBe(60_000);
        _time.Advance(TimeSpan.FromMilliseconds(4_999));
        Text(Get()).ShouldBe("nut", "and that was a touch");
        _time.Advance(TimeSpan.FromMilliseconds(5_001));
        Get().Status.ShouldBe(PeerStatus.NotFound);
    }

    [Fact]
    public void ExpireAndIdle_replaces_both_the_time_to_live_and_the_time_to_idle()
    {
        Set("nut", timeToLive: 1_000, timeToIdle: 500);

        Update(PeerUpdateKind.ExpireAndIdle, "", timeToLive: 60_000);

        _time.Advance(TimeSpan.FromMilliseconds(59_999));
        Text(Get()).ShouldBe("nut");
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Get().Status.ShouldBe(PeerStatus.NotFound);
    }

    [Fact]
    public void An_update_past_its_deadline_is_rejected_and_changes_nothing()
    {
        ulong version = Set("41");

        foreach (PeerUpdateKind kind in Enum.GetValues<PeerUpdateKind>())
        {
            var item = new PeerItem(Key) { Update = new PeerUpdate(kind) };
            PeerResult result = _entries.Apply(PeerOperation.Update, item, notAfter: version);

            result.Status.ShouldBe(PeerStatus.DeadlineExceeded, $"{kind}");
            result.RejectionClock.ShouldBeGreaterThan(version);
        }

        (Text(Get()), Get().Version).ShouldBe(("41", version));
    }

    [Theory]
    [InlineData(Condition.IfAbsent, 0, false)]
    [InlineData(Condition.IfPresent, 0, true)]
    [InlineData(Condition.IfVersion, 0, true)]
    [InlineData(Condition.IfVersion, 1, false)]
    internal void A_conditional_update_applies_only_if_its_condition_holds(Condition when, int off, bool happens)
    {
        ulong version = Set("41");
        var item = new PeerItem(Key, When: when, ExpectedVersion: version + (ulong)off)
        {
            Update = new PeerUpdate(PeerUpdateKind.Increment, 1),
        };

        PeerResult result = _entries.Apply(PeerOperation.Update, item);

        result.Status.ShouldBe(happens ? PeerStatus.Updated : PeerStatus.ConditionFailed);
        Text(Get()).ShouldBe(happens ? "42" : "41");
    }

    [Theory]
    [InlineData("x", 1, PeerStatus.NotANumber)]
    [InlineData("9223372036854775807", 1, PeerStatus.Overflow)]
    internal void Incrementing_an_invalid_number_changes_nothing(string value, long amount, PeerStatus expected)
    {
        ulong version = Set(value);

        Update(PeerUpdateKind.Increment, "", amount).ShouldBe(new PeerResult(expected, Version: version));

        (Text(Get()), Get().Version).ShouldBe((value, version));
    }

    [Fact]
    public void An_update_raises_the_version_even_if_the_entry_is_ahead_of_the_clock()
    {
        ulong newer = HybridClock.Add(_clock.Now, TimeSpan.FromDays(3));
        _store.Write(Key.StoreKey, "41"u8, new WriteOptions(newer), now: 1);

        Update(PeerUpdateKind.Increment, "", amount: 1).Version.ShouldBeGreaterThan(newer);
    }

    private ulong Set(
        string value, long timeToLive = 0, long timeToIdle = 0, uint flags = 0, params IEnumerable<string> tags)
    {
        var item = new PeerItem(Key, Encoding.UTF8.GetBytes(value), flags, timeToLive)
        {
            TimeToIdle = timeToIdle,
            Tags = [.. tags.Select(tag => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(tag))],
        };
        return _entries.Apply(PeerOperation.Set, item).Version;
    }

    private PeerResult Update(
        PeerUpdateKind kind, string value, long amount = 0, uint flags = 0, long timeToLive = 0) =>
        _entries.Apply(
            PeerOperation.Update,
            new PeerItem(Key, Encoding.UTF8.GetBytes(value), flags, timeToLive)
            {
                Update = new PeerUpdate(kind, amount),
            });

    private PeerResult Get() => _entries.Apply(PeerOperation.Get, new PeerItem(Key));

    private static string Text(in PeerResult result) => Encoding.UTF8.GetString(result.Value.Span);
}
