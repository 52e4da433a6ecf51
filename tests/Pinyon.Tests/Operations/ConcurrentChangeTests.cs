using System.Text;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Tests.Operations;

/// <summary>Tests operations during which another caller invalidates or replaces the entry.</summary>
public sealed class ConcurrentChangeTests : IDisposable
{
    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 16 << 20 });
    private readonly InterruptingTimeProvider _time = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData("expire", 2)]
    [InlineData("increment", 2)]
    [InlineData("expire", 100_000)]
    [InlineData("compare-and-set", 2)]
    public void A_write_does_not_restore_an_entry_that_was_invalidated_after_its_lookup(string write, int length)
    {
        var entries = new TestEntries(_store, new HybridClock(_time), new MonotonicTime(new FakeTimeProvider()));
        var set = new PeerItem("k", Enumerable.Repeat((byte)'7', length).ToArray()) { Tags = ["tree"u8.ToArray()] };
        ulong version = entries.Apply(PeerOperation.Set, set).Version;
        PeerItem item = write switch
        {
            "expire" => new("k", TimeToLive: 1000) { Update = new(PeerUpdateKind.Expire) },
            "increment" => new("k") { Update = new(PeerUpdateKind.Increment) },
            _ => set with { When = Condition.IfVersion, ExpectedVersion = version },
        };

        // The write reads the clock for its version after it has looked up the entry.
        _time.Interrupt(skippedReads: 0, () => entries.Watermarks.RaiseTag("tree"u8, version));
        entries.Apply(item.Update is null ? PeerOperation.Set : PeerOperation.Update, item);

        byte[] expected = write is "increment" ? [(byte)'0'] : [];
        entries.Apply(PeerOperation.Get, new PeerItem("k")).Value.ToArray().ShouldBe(expected);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_prefix_removal_resets_a_counter_despite_concurrent_increments()
    {
        const long Start = 1_000_000_000;
        await using var cluster = TestCluster.Of("a");
        CacheGroup group = cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup);
        using var stop = new CancellationTokenSource();
        var incrementing = Task.Run(
            async () =>
            {
                while (!stop.IsCancellationRequested) await group.IncrementAsync("k", cancellationToken: Cancellation);
            },
            Cancellation);
        try
        {
            for (int i = 0; i < 5000; i++)
            {
                await group.SetAsync("k", new CacheValue(Encoding.ASCII.GetBytes($"{Start}")), Cancellation);

                await group.RemoveByPrefixAsync("k", Cancellation);

                (await group.IncrementAsync("k", cancellationToken: Cancellation)).ShouldBeLessThan(Start);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await incrementing;
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void PeekValue_returns_one_consistent_version_when_a_large_value_shrinks(int skippedReads)
    {
        var reader = new EntryReader(_store, new InvalidationWatermarks(1 << 16), new MonotonicTime(_time));
        _store.Write(new EntryKey("k"u8), new byte[100_000], new WriteOptions(1), now: 0);

        _time.Interrupt(skippedReads, () => _store.Write(new EntryKey("k"u8), "nut"u8, new WriteOptions(2), now: 0));
        var buffer = new EntryBuffer(maxLength: 1000);
        reader.Peek(new CacheKey("k"), ref buffer, out EntryHeader entry);

        (entry.Length, buffer.Value.Length).ShouldBe(entry.Version == 1 ? (100_000, 0) : (3, 3));
    }

    /// <summary>A clock that stands still, and runs an action in the middle of the operation that reads it.</summary>
    private sealed class InterruptingTimeProvider : TimeProvider
    {
        private Action? _action;
        private int _skippedReads;

        public void Interrupt(int skippedReads, Action action)
        {
            _skippedReads = skippedReads;
            _action = action;
        }

        public override long GetTimestamp()
        {
            OnRead();
            return 0;
        }

        public override DateTimeOffset GetUtcNow()
        {
            OnRead();
            return DateTimeOffset.UnixEpoch.AddYears(56);
        }

        private void OnRead()
        {
            if (_skippedReads-- == 0) _action?.Invoke();
        }
    }
}
