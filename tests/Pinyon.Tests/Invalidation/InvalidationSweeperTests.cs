using Microsoft.Extensions.Time.Testing;
using Pinyon.Entries;
using Pinyon.Invalidation;
using Pinyon.Placement;
using Pinyon.Store;
using Pinyon.TestKit;
using Pinyon.Values;

namespace Pinyon.Tests.Invalidation;

/// <summary>Tests the sweep that frees the memory of invalidated entries and leaves other entries untouched.</summary>
public sealed class InvalidationSweeperTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 4 << 20 });
    private readonly InvalidationWatermarks _watermarks = new(bytes: 1 << 16);
    private readonly MonotonicTime _entryTime;
    private readonly HybridClock _clock;
    private readonly EntryReader _reader;
    private readonly EntryWriter _writer;
    private readonly InvalidationSweeper _sweep;

    public InvalidationSweeperTests()
    {
        _entryTime = new MonotonicTime(_time);
        _clock = new HybridClock(_time);
        _reader = new EntryReader(_store, _watermarks, _entryTime);
        _writer = new EntryWriter(_store, _reader.KeyLocks);
        _sweep = new InvalidationSweeper(_store, _reader, _watermarks, _entryTime);
    }

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)] // too large for a scan to copy
    public void A_sweep_after_a_tag_removal_deletes_only_entries_with_the_tag(int length)
    {
        Write("plain", length);
        Write("tree", length, "tree", "green");
        Write("bush", length, "bush");
        _watermarks.RaiseTag("tree"u8, _clock.Next());

        _sweep.Step(count: 1000);

        _store.Statistics.Entries.ShouldBe(2);
        _reader.Lookup("tree").Version.ShouldBe(0ul, "not only hidden");
        (_reader.Lookup("plain").State, _reader.Lookup("bush").State).ShouldBe((EntryState.Found, EntryState.Found));
    }

    [Fact]
    public void A_sweep_after_a_clear_deletes_only_earlier_entries()
    {
        Write("plain", 10);
        Write("tree", 10, "tree");
        _watermarks.RaiseGroup(_clock.Next());
        Write("later", 10, "tree");

        _sweep.Step(count: 1000);

        _store.Statistics.Entries.ShouldBe(1);
        _reader.Lookup("later").State.ShouldBe(EntryState.Found);
    }

    [Fact]
    public void A_sweep_neither_counts_as_a_read_nor_resets_the_time_to_idle()
    {
        Write("plain", 10);
        Write("bush", 10, "bush");
        StoreStatistics before = _store.Statistics;

        for (int second = 0; second < 3; second++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            _watermarks.RaiseTag("tree"u8, _clock.Next());
            _sweep.Step(count: 1000);
        }

        (_store.Statistics.Hits, _store.Statistics.Gets).ShouldBe((before.Hits, before.Gets));
        (_reader.Lookup("plain").State, _reader.Lookup("bush").State)
            .ShouldBe((EntryState.Absent, EntryState.Absent), "their time to idle was over");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_lower_watermark_that_arrives_late_is_swept_before_being_dropped(bool isTag)
    {
        var prefix = new EntryPrefix { Tags = TagList.Encode(["tree"]) };
        _writer.Write(new CacheKey("tree"), prefix, [], new WriteOptions(_clock.Next()), _entryTime.Now);
        ulong missed = _clock.Next();
        _watermarks.RaiseTag("bush"u8, _clock.Next());
        ForgottenWatermarks selected = _watermarks.BeginForgetting(_clock.Now, _clock);
        _sweep.Step(count: 1000);

        if (isTag) _watermarks.RaiseTag("tree"u8, missed);
        else _watermarks.RaisePrefix("tr"u8, missed);
        _watermarks.Forget(selected);
        _reader.Lookup("tree").State.ShouldBe(EntryState.Absent);

        selected = _watermarks.BeginForgetting(_clock.Now, _clock);
        _sweep.SweptRaiseCount.ShouldBeLessThan(selected.RaiseCount);
        _sweep.Step(count: 1000);
        _watermarks.Forget(selected);

        (_watermarks.TagCount, _watermarks.PrefixCount).ShouldBe((0, 0));
        _reader.Lookup("tree").State.ShouldBe(EntryState.Absent);
    }

    [Fact]
    public async Task A_sweep_does_not_drop_watermarks_that_are_raised_as_it_starts()
    {
        SlotSet all = SlotSet.All;
        for (int round = 0; round < Tier.Size(usual: 50, full: 500); round++)
        {
            Write("plain", 10);
            ulong version = _clock.Next();
            var raising = Task.Run(() => _watermarks.RaiseSlots(all, version), TestContext.Current.CancellationToken);
            while (!raising.IsCompleted) _sweep.Step(count: 1000);
            await raising;

            _sweep.Step(count: 1000);
            _reader.Lookup("plain").State.ShouldBe(EntryState.Absent, $"in round {round}");
        }
    }

    [Fact]
    public void Steady_tag_removals_share_a_sweep_every_five_seconds()
    {
        for (int tick = 0; tick < 100; tick++) RemoveAndTick();

        int sweeps = Enumerable.Range(0, 500).Count(_ => RemoveAndTick());

        sweeps.ShouldBe(10);
    }

    [Fact]
    public void A_few_removals_after_a_quiet_period_are_swept_at_the_next_tick()
    {
        for (int tick = 0; tick < 20; tick++) RemoveAndTick();

        for (int tick = 0; tick < 150; tick++) _sweep.Tick(isUrgent: false);

        (RemoveAndTick(), RemoveAndTick()).ShouldBe((true, true));
    }

    [Theory]
    [InlineData("clear")]
    [InlineData("urgent")]
    [InlineData("eviction")]
    public void A_clear_an_urgent_sweep_and_an_eviction_do_not_wait_during_steady_removals(string cause)
    {
        for (int tick = 0; tick < 20; tick++) RemoveAndTick();
        _store.Statistics.Entries.ShouldBe(1);

        if (cause is "clear") _watermarks.RaiseGroup(_clock.Next());
        if (cause is "eviction") _sweep.StepIfWorthwhile(count: 1000);
        else _sweep.Tick(isUrgent: cause is "urgent");

        _store.Statistics.Entries.ShouldBe(0);
    }

    // Returns whether the tick has freed the removed entry.
    private bool RemoveAndTick()
    {
        Write("tree", 40_000, "tree");
        _watermarks.RaiseTag("tree"u8, _clock.Next());
        _sweep.Tick(isUrgent: false);
        return _store.Statistics.Entries == 0;
    }

    private void Write(string key, int length, params string[] tags)
    {
        var prefix = new EntryPrefix { Tags = tags.Length == 0 ? default : TagList.Encode(tags) };
        var options = new WriteOptions(_clock.Next(), TimeToIdle: 2500);
        _writer.Write(new CacheKey(key), prefix, new byte[length], options, _entryTime.Now);
    }
}
