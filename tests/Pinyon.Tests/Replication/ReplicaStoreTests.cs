using System.Text;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Replication;
using Pinyon.Store;

namespace Pinyon.Tests.Replication;

/// <summary>Tests how a replica merges the writes that it receives.</summary>
public sealed class ReplicaStoreTests : IDisposable
{
    private const int Largest = 100;

    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 16 << 20, MaxValueBytes = Largest });
    private readonly FakeTimeProvider _time = new();
    private readonly HybridClock _clock;
    private readonly ReplicaStore _entries;
    private readonly EntryReader _reader;

    public ReplicaStoreTests()
    {
        var time = new MonotonicTime(_time);
        var watermarks = new InvalidationWatermarks(bytes: 1 << 16);
        _clock = new HybridClock(_time);
        _reader = new EntryReader(_store, watermarks, time);
        var writer = new EntryWriter(_store, _reader.KeyLocks);
        _entries = new ReplicaStore(_reader, new LargeValueReader(_reader, _time), writer, watermarks, _clock, time);
    }

    public void Dispose() => _store.Dispose();

    [Fact]
    public void Receiving_the_same_write_twice_succeeds_both_times()
    {
        Receive(7, "nut").Status.ShouldBe(PeerStatus.Stored);
        Receive(7, "nut").Status.ShouldBe(PeerStatus.Stored);
    }

    [Fact]
    public void A_write_with_a_lower_version_is_refused_with_the_stored_version()
    {
        Receive(7, "nut");

        PeerResult lower = Receive(6, "cone");
        PeerResult removed = Receive(6, null);

        (lower.Status, lower.Version).ShouldBe((PeerStatus.ConditionFailed, 7UL));
        (removed.Status, removed.Version).ShouldBe((PeerStatus.ConditionFailed, 7UL));
        Value.ShouldBe("nut");
    }

    [Theory]
    [InlineData("nut", "oak", "oak")]
    [InlineData("oak", "nut", "oak")]
    [InlineData("nut", null, null)]
    [InlineData(null, "nut", null)]
    [InlineData("nut", "nuts", "nuts")]
    public void A_version_tie_is_won_by_a_removal_or_else_by_the_greater_bytes(
        string? first, string? second, string? winner)
    {
        Receive(7, first);
        PeerResult taken = Receive(7, second);

        Value.ShouldBe(winner);
        bool isRefused = first is null;
        taken.Status.ShouldBe(isRefused ? PeerStatus.ConditionFailed : PeerStatus.Stored);
    }

    [Fact]
    public void The_highest_ranked_write_wins_regardless_of_order_and_duplicates()
    {
        // In ascending order: provisional loads first, then by version, then a removal above the greatest value.
        (ulong Version, string? Value, bool IsProvisional)[] states =
        [
            (5, "early load", true), (9, "late load", true),
            (6, "b", false), (6, "c", false), (6, null, false),
            (7, "a", false), (7, "ab", false), (7, null, false),
        ];
        int[] ranks = [.. Enumerable.Range(0, states.Length)];
        IEnumerable<int[]> orders =
            from a in ranks from b in ranks from c in ranks from d in ranks select new[] { a, b, c, d };

        foreach (int[] order in orders)
        {
            string key = string.Concat(order);
            foreach ((ulong version, string? value, bool isProvisional) in order.Select(rank => states[rank]))
            {
                var item = new PeerItem(key, Encoding.ASCII.GetBytes(value ?? ""), TimeToLive: 1000)
                {
                    State = new PeerEntryState(version) { IsRemoved = value is null, IsProvisional = isProvisional },
                };
                bool isAccepted = _entries.ResolveProvisional(item, isMerge: true);
                if (isAccepted) _entries.Apply(item, ulong.MaxValue, received: null, out _);
            }

            Encoding.ASCII.GetString(_reader.Lookup(key).Value.Span).ShouldBe(states[order.Max()].Value ?? "", key);
        }
    }

    [Fact]
    public void A_value_too_large_to_store_removes_the_entry_that_it_replaces()
    {
        Receive(7, "nut");

        Receive(8, new string('x', Largest + 1)).Status.ShouldBe(PeerStatus.TooLarge);

        Value.ShouldBeNull();
    }

    [Fact]
    public void An_empty_value_is_stored_as_a_value()
    {
        Receive(7, "");

        Value.ShouldBe("");
    }

    [Theory]
    [InlineData("nut")]
    [InlineData(null)]
    public void A_version_more_than_a_day_in_the_future_is_rejected(string? value)
    {
        Receive(7, "here");

        foreach (ulong version in (ulong[])[ulong.MaxValue, ulong.MaxValue - 1, AfterDays(1.001)])
        {
            PeerResult taken = Receive(version, value);
            (taken.Status, taken.RejectionClock).ShouldBe((PeerStatus.DeadlineExceeded, _clock.Now));
        }

        Value.ShouldBe("here");
        Receive(AfterDays(0.999), value).Status.ShouldBe(PeerStatus.Stored);
    }

    [Fact]
    public void A_tombstone_with_an_unlimited_lifetime_is_capped_at_ten_minutes()
    {
        var item = new PeerItem("k", TimeToLive: long.MaxValue) { State = new PeerEntryState(7) { IsRemoved = true } };
        _entries.Apply(item, notAfter: ulong.MaxValue, received: null, out _);
        Receive(6, "older").Status.ShouldBe(PeerStatus.ConditionFailed);

        _time.Advance(TimeSpan.FromMinutes(10));

        // An entry is accepted again if its sender still had it after the removal.
        var older = new PeerItem("k", "older"u8.ToArray()) { State = new PeerEntryState(6) { KnownUntil = 8 } };
        _entries.Apply(older, notAfter: ulong.MaxValue, received: null, out _).Status.ShouldBe(PeerStatus.Stored);
    }

    [Fact]
    public void Reissuing_a_version_waits_for_a_transaction_on_the_key()
    {
        Receive(7, "nut");
        var replicator = new Thread(() => _entries.Reissue(new ReplicaWrite("k", 7), conflictingVersion: 9, out _));

        _reader.KeyLocks.Enter(KeyLockTable.MaskOf("k"));
        replicator.Start();
        SpinWait.SpinUntil(() => replicator.ThreadState is ThreadState.WaitSleepJoin or ThreadState.Stopped, 1000);
        ulong versionInTransaction = _reader.Lookup("k").Version;
        _reader.KeyLocks.Exit(KeyLockTable.MaskOf("k"));
        replicator.Join();

        versionInTransaction.ShouldBe(7UL);
        _reader.Lookup("k").Version.ShouldBeGreaterThan(9UL);
    }

    private ulong AfterDays(double days) => HybridClock.Add(_clock.Now, TimeSpan.FromDays(days));

    private string? Value => _reader.Lookup("k") is { State: EntryState.Found } look
        ? Encoding.ASCII.GetString(look.Value.Span)
        : null;

    private PeerResult Receive(ulong version, string? value)
    {
        var item = new PeerItem(
            "k", Encoding.ASCII.GetBytes(value ?? ""), TimeToLive: value is null ? 1000 : 0)
        {
            State = new PeerEntryState(version) { IsRemoved = value is null },
        };
        return _entries.Apply(item, notAfter: ulong.MaxValue, received: null, out _);
    }
}
