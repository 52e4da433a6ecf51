using System.Runtime.InteropServices;
using System.Text;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests.Kit;

/// <summary>Tests scans with a filter.</summary>
[Collection(typeof(RunsAlone))]
public abstract class FilteredScanKit(StoreSetup setup) : StoreKit(setup)
{
    [Fact]
    public void The_scan_filter_selects_the_entries_and_the_consumers_of_each_entry()
    {
        EntryStore store = Create();
        for (int i = 0; i < 2000; i++) store.Put($"key{i}", $"value{i}", new WriteOptions((ulong)i + 1));
        store.Delete("key7", new WriteOptions(5000, ExpiresAt: 10));
        var seen = new Seen();

        ulong cursor = 0;
        do
        {
            var filter = new ByVersion(1000, 1500);
            cursor = store.Scan(cursor, 64, 0, ref filter, ref seen);
        }
        while (cursor != 0);

        seen.Readers.Count.ShouldBe(1002);
        seen.Readers["key7"].ShouldBe(3u, "a tombstone");
        seen.Readers.Where(entry => entry.Value == 3).Count().ShouldBe(502);
        seen.Values.Count.ShouldBe(1001);
        seen.Values.ShouldAllBe(entry => entry.Value == entry.Key.Replace("key", "value"));
        store.Statistics.Gets.ShouldBe(0);
    }

    [Fact]
    public void A_scan_returns_long_keys_whole_and_copies_only_the_requested_start_of_a_value()
    {
        EntryStore store = Create();
        int[] lengths = [1, 255, 256, 5000, 20_000, EntryKey.MaxLength];
        foreach (int length in lengths) store.Put(new string('k', length), new string('v', length));
        var seen = new Seen();
        var filter = new Whole();

        store.Scan(0, int.MaxValue, 0, ref filter, ref seen).ShouldBe(0UL);

        filter.Torn.ShouldBe(0);
        seen.Readers.Count.ShouldBe(lengths.Length);
        seen.Values.Keys.Select(key => key.Length).Order().ShouldBe(lengths);
        seen.Values.ShouldAllBe(entry => entry.Value == new string('v', Math.Min(entry.Key.Length, Seen.MaxBytes)));
    }

    /// <summary>
    /// While other threads write, remove and grow the store, the scan visits every entry that remains and sees no torn
    /// key.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_scan_during_writes_visits_every_stable_key_and_sees_no_torn_key(int seed)
    {
        EntryStore store = Create();
        string[] staying = [.. Enumerable.Range(0, 1000).Select(KeyOf)];
        foreach (string key in staying) store.Put(key, key);
        using var stop = new CancellationTokenSource();
        var writer = new Thread(() => Churn(store, seed, stop.Token));
        writer.Start();

        for (int pass = 0; pass < 5; pass++)
        {
            var seen = new Seen();
            var filter = new Whole();
            ulong cursor = 0;
            do
            {
                cursor = store.Scan(cursor, 100, 0, ref filter, ref seen);
            }
            while (cursor != 0);

            filter.Torn.ShouldBe(0);
            staying.Except(seen.Readers.Keys).ShouldBeEmpty();
            staying.ShouldAllBe(key => seen.Values[key] == key || seen.Values[key] == key + key);
        }

        stop.Cancel();
        writer.Join();
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void A_scan_allocates_nothing_for_entries_that_the_filter_rejects()
    {
        EntryStore store = Create();
        for (int i = 0; i < 20_000; i++) store.Put($"key{i}", "value", new WriteOptions(1));
        store.Put("wanted", "value", new WriteOptions(2));
        var seen = new Seen();
        var filter = new ByVersion(2, 2);
        ScanWhole(store, ref filter, ref seen);

        long before = Allocations.OnThisThread();
        var nothing = new ByVersion(3, 3);
        ScanWhole(store, ref nothing, ref seen);

        (Allocations.OnThisThread() - before).ShouldBe(0);
        seen.Readers.Keys.ShouldBe(["wanted"]);
    }

    private static void ScanWhole(EntryStore store, ref ByVersion filter, ref Seen seen)
    {
        ulong cursor = 0;
        do
        {
            cursor = store.Scan(cursor, 500, 0, ref filter, ref seen);
        }
        while (cursor != 0);
    }

    // A key encodes its own length and letters, so that a torn key is detected.
    private static string KeyOf(int number)
    {
        int length = number % 50 == 0 ? 3000 + number : 10 + number % 40;
        string head = $"{number}:{length}:";
        return head + new string((char)('a' + number % 26), length);
    }

    private static bool IsWhole(ReadOnlySpan<byte> key)
    {
        string[] parts = Encoding.UTF8.GetString(key).Split(':');
        return parts.Length != 3 || KeyOf(int.Parse(parts[0])) == Encoding.UTF8.GetString(key);
    }

    private static void Churn(EntryStore store, int seed, CancellationToken stop)
    {
        var random = new Random(seed);
        while (!stop.IsCancellationRequested)
        {
            string passing = KeyOf(random.Next(1000, 20_000));
            if (random.Next(2) == 0) store.Put(passing, passing);
            else store.Delete(passing);
            string staying = KeyOf(random.Next(1000));
            store.Put(staying, random.Next(2) == 0 ? staying : staying + staying);
        }
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly struct ByVersion(ulong first, ulong second) : IEntryFilter
    {
        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
            (info.Version >= first ? 1u : 0) | (info.Version >= second ? 2u : 0);
    }

    [StructLayout(LayoutKind.Auto)]
    private struct Whole : IEntryFilter
    {
        public int Torn { get; private set; }

        public uint GetConsumerMask(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            if (!IsWhole(key)) Torn++;
            return 1;
        }
    }

    private readonly struct Seen() : IScanSink
    {
        public const int MaxBytes = 10_000;

        public Dictionary<string, uint> Readers { get; } = [];

        public Dictionary<string, string> Values { get; } = [];

        public void Visit(scoped in VisitedEntry entry)
        {
            string key = Encoding.UTF8.GetString(entry.Key);
            Readers[key] = entry.ConsumerMask;
            if (!entry.TryReadStart(MaxBytes, out ReadOnlySpan<byte> start, out _)) return;
            Values[key] = Encoding.UTF8.GetString(start);
        }
    }
}
