using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Operations;

/// <summary>
/// A write that arrives after its deadline is rejected. The reply carries a clock that lets the sender retry.
/// </summary>
public sealed class WriteDeadlineTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.Of("a", "b");

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("Set")]
    [InlineData("Delete")]
    [InlineData("Clear")]
    [InlineData("RemoveTag")]
    public async Task A_write_delayed_past_its_deadline_is_not_applied(string operation)
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First();
        await On("b").SetAsync(key, new CacheValue("old"u8.ToArray()), Cancellation);
        PeerRequest? held = null;
        _cluster.Transport.BeforeDelivery = (_, request) =>
        {
            held = request;
            return ValueTask.CompletedTask;
        };
        await WriteAsync(operation, key);
        await On("b").SetAsync(key, new CacheValue("new"u8.ToArray()) { Tags = ["tag"] }, Cancellation);

        _cluster.Time.Advance(TimeSpan.FromSeconds(3.1));
        PeerReply reply = await _cluster["b"].Handler.HandleAsync(held!, Cancellation);

        reply.Results[0].Status.ShouldBe(PeerStatus.DeadlineExceeded);
        reply.Clock.ShouldBeGreaterThan(held!.Header.NotAfter);
        (await On("b").GetIfPresentAsync(key, Cancellation)).ShouldNotBeNull()
            .Bytes.ToArray().ShouldBe("new"u8.ToArray());
        _cluster["b"].Statistics.WritesPastDeadline.ShouldBe(1);
    }

    [Theory]
    [InlineData(30)]
    [InlineData(2 * 86_400)]
    public async Task A_write_to_an_owner_whose_clock_is_ahead_is_retried_with_an_adjusted_deadline(int seconds)
    {
        var ahead = new FakeTimeProvider(_cluster.Time.GetUtcNow());
        ahead.Advance(TimeSpan.FromSeconds(seconds));
        _cluster.Start("c", [TestCluster.MemberNamed("c"), TestCluster.MemberNamed("d")], ahead);
        _cluster.Start("d", [TestCluster.MemberNamed("c"), TestCluster.MemberNamed("d")]);
        CacheKey key = TestCluster.KeysOf(_cluster["d"], "c").First();

        await On("d").SetAsync(key, new CacheValue("nut"u8.ToArray()), Cancellation);

        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("c"), PeerOperation.Set).ShouldBe(2);
        On("c").Statistics.Store.Entries.ShouldBe(1);
        _cluster["c"].Statistics.WritesPastDeadline.ShouldBe(1);
        await On("d").ClearAsync(Cancellation);
        (await On("c").GetIfPresentAsync(key, Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task A_write_is_retried_again_when_the_clock_of_the_owner_jumps_further_ahead()
    {
        // d calls c, whose clock is 10 s ahead. Before d retries, c sees the clock of b, which is 30 s ahead.
        string[] names = ["b", "c", "d"];
        foreach (string name in names)
        {
            var clock = new FakeTimeProvider(_cluster.Time.GetUtcNow());
            clock.Advance(TimeSpan.FromSeconds(name switch { "b" => 30, "c" => 10, _ => 0 }));
            if (name != "b")
            {
                _cluster.Start(name, names.Select(TestCluster.MemberNamed), clock);
            }
        }

        CacheKey key = TestCluster.KeysOf(_cluster["d"], "c").First();
        int writes = 0;
        _cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (request.Operation is PeerOperation.Set && ++writes == 2)
            {
                ulong ahead = HybridClock.Add(request.Header.Clock, TimeSpan.FromSeconds(20));
                var header = new PeerHeader(_cluster["c"].RingChecksum, ahead, IsRedirected: false, NotAfter: 0);
                await _cluster["c"].Handler.HandleAsync(
                    new PeerRequest(PeerOperation.Get, "default", header, [new PeerItem(key)]), Cancellation);
            }
        };

        await On("d").SetAsync(key, new CacheValue("nut"u8.ToArray()), Cancellation);

        On("c").Statistics.Store.Entries.ShouldBe(1);
    }

    [Fact]
    public async Task A_batch_rejects_its_remaining_items_once_the_deadline_passes()
    {
        var creeping = new CreepingTimeProvider(TimeSpan.FromMilliseconds(1));
        _cluster.Start("c", [TestCluster.MemberNamed("c")], creeping);
        PeerItem[] items = [.. Enumerable.Range(0, 1000)
            .Select(i => new PeerItem(new CacheKey(BitConverter.GetBytes(i)), "v"u8.ToArray()))];
        ulong notAfter = HybridClock.Add(new HybridClock(creeping).Now, TimeSpan.FromMilliseconds(100));
        var header = new PeerHeader(_cluster["c"].RingChecksum, 0, IsRedirected: false, notAfter);

        PeerReply reply = await _cluster["c"].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Set, "default", header, items), Cancellation);

        int stored = reply.Results.Count(result => result.Status is PeerStatus.Stored);
        stored.ShouldBeInRange(1, 100);
        reply.Results.Skip(stored).ShouldAllBe(result => result.Status == PeerStatus.DeadlineExceeded);
        On("c").Statistics.Store.Entries.ShouldBe(stored);
    }

    [Fact]
    public async Task A_paused_write_is_either_versioned_before_its_deadline_or_rejected()
    {
        // Pause the owner for ten seconds at each of its clock reads in turn.
        for (int clockRead = 1; clockRead <= 20; clockRead++)
        {
            var pausing = new PausingTimeProvider(TimeSpan.FromSeconds(10));
            await using PinyonNode node =
                _cluster.Start($"c{clockRead}", [TestCluster.MemberNamed($"c{clockRead}")], pausing);
            ulong notAfter = HybridClock.Add(new HybridClock(pausing).Now, TimeSpan.FromSeconds(3));
            var header = new PeerHeader(node.RingChecksum, 0, IsRedirected: false, notAfter);
            pausing.PauseAtRead(clockRead);

            PeerReply reply = await node.Handler.HandleAsync(
                new PeerRequest(PeerOperation.Set, "default", header, [new PeerItem("k")]), Cancellation);

            PeerResult result = reply.Results[0];
            (result.Status is PeerStatus.DeadlineExceeded || result.Version <= notAfter)
                .ShouldBeTrue($"pause at clock read {clockRead}");
        }
    }

    [Fact]
    public async Task An_update_without_a_deadline_gets_no_version_from_after_a_pause()
    {
        // Pause the owner for ten seconds at each of its clock reads in turn.
        for (int clockRead = 1; clockRead <= 15; clockRead++)
        {
            var time = new ManualTimeProvider();
            var withoutTimers = new NodeTimeProvider(time);
            withoutTimers.Freeze();
            int readsLeft = int.MaxValue;
            var pausing = new WatchedTimeProvider(
                withoutTimers, () => time.Advance(TimeSpan.FromSeconds(--readsLeft == 0 ? 10 : 0)));
            Member[] members = [TestCluster.MemberNamed($"c{clockRead}"), TestCluster.MemberNamed("heir")];
            PinyonNode node = _cluster.Start(members[0].Name, members, pausing);
            var item = new PeerItem(TestCluster.KeysOf(node, node.Self.Name).First(), When: Condition.IfAbsent);
            var header = new PeerHeader(node.RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
            ulong takeover = HybridClock.Add(node.Context.Clock.Now, TimeSpan.FromSeconds(1));
            readsLeft = clockRead;

            PeerReply reply = await node.Handler.HandleAsync(
                new PeerRequest(PeerOperation.Set, "default", header, [item]), Cancellation);

            if (reply.Results[0] is { Status: PeerStatus.Stored } stored) stored.Version.ShouldBeLessThan(takeover);
        }
    }

    [Theory]
    [InlineData(PeerOperation.Set, Condition.Always)]
    [InlineData(PeerOperation.Set, Condition.IfPresent)]
    [InlineData(PeerOperation.Delete, Condition.Always)]
    internal void A_write_changes_nothing_if_the_entry_is_newer_than_its_deadline(
        PeerOperation operation, Condition when)
    {
        // The write's version must be above the entry's version, but the deadline is below it.
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 1 << 20 });
        var clock = new HybridClock(_cluster.Time);
        var entries = new TestEntries(store, clock, new MonotonicTime(_cluster.Time));
        ulong newer = HybridClock.Add(clock.Now, TimeSpan.FromDays(3));
        store.Write(new EntryKey("k"u8), "old"u8, new WriteOptions(newer), now: 1);
        var item = new PeerItem("k", "new"u8.ToArray(), When: when);

        PeerResult late = entries.Apply(operation, item, notAfter: newer);
        ulong version = entries.Apply(PeerOperation.Get, item).Version;
        ulong notAfter = HybridClock.Add(late.RejectionClock, TimeSpan.FromSeconds(1));
        PeerResult again = entries.Apply(operation, item, notAfter);

        late.Status.ShouldBe(PeerStatus.DeadlineExceeded);
        late.RejectionClock.ShouldBeGreaterThan(newer, "the clock for the next try");
        version.ShouldBe(newer);
        again.Status.ShouldBeOneOf(PeerStatus.Stored, PeerStatus.Removed);
    }

    [Fact]
    public async Task A_write_that_keeps_missing_its_deadline_fails_with_NotAppliedInTime()
    {
        // An owner whose clock leaps by a minute whenever a write comes, in steps that are too short for a pause.
        var leaping = new FakeTimeProvider(_cluster.Time.GetUtcNow());
        _cluster.Start("c", [TestCluster.MemberNamed("c"), TestCluster.MemberNamed("d")], leaping);
        _cluster.Start("d", [TestCluster.MemberNamed("c"), TestCluster.MemberNamed("d")]);
        _cluster.Transport.BeforeDelivery = (_, _) =>
        {
            for (int step = 0; step < 120; step++) leaping.Advance(TimeSpan.FromSeconds(0.5));
            return ValueTask.CompletedTask;
        };

        CacheException error = await Should.ThrowAsync<CacheException>(async () => await On("d").SetAsync(
            TestCluster.KeysOf(_cluster["d"], "c").First(), new CacheValue("nut"u8.ToArray()), Cancellation));

        error.Failure.ShouldBe(CacheFailure.NotAppliedInTime);
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("c"), PeerOperation.Set).ShouldBe(4);
        On("c").Statistics.Store.Entries.ShouldBe(0);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private async Task WriteAsync(string operation, CacheKey key)
    {
        await (operation switch
        {
            "Set" => On("a").SetAsync(key, new CacheValue("late"u8.ToArray()), Cancellation).AsTask(),
            "Delete" => On("a").RemoveAsync(key, Cancellation).AsTask(),
            "Clear" => On("a").ClearAsync(Cancellation).AsTask(),
            _ => On("a").RemoveByTagAsync("tag", Cancellation).AsTask(),
        });
    }

    private CacheGroup On(string node) => _cluster[node].GetGroup("default");

    /// <summary>A clock on which every reading takes time.</summary>
    private sealed class CreepingTimeProvider(TimeSpan step) : TimeProvider
    {
        private long _reads;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Interlocked.Increment(ref _reads) * step.Ticks;

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddDays(20_000);
    }

    /// <summary>A clock that jumps once, at its n-th reading from now.</summary>
    private sealed class PausingTimeProvider(TimeSpan pause) : TimeProvider
    {
        private int _readsLeft = int.MaxValue;
        private long _now;

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public void PauseAtRead(int clockRead) => _readsLeft = clockRead;

        public override long GetTimestamp() => --_readsLeft == 0 ? _now += pause.Ticks : _now;

        public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddDays(20_000);
    }
}
