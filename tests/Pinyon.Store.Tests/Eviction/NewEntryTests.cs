using System.Globalization;
using Pinyon.HitRates.Caches;
using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>Tests that sessions and locks survive in a cache that is full of pages.</summary>
public sealed class NewEntryTests(ITestOutputHelper output) : IDisposable
{
    private const long BudgetBytes = 8 << 20;
    private const int LoopPages = 11_250;
    private const int StepsPerSecond = 10;
    private const int SessionTtl = 1_440_000;

    private readonly byte[] _value = new byte[4_000];
    private readonly Random _random = new(1);
    private readonly EntryStore _store = new(
        new StoreOptions { BudgetBytes = BudgetBytes },
        new SharedBudget(BudgetBytes, reservedBytes: 0, [1]).AddShare(1),
        fraction: 1);

    private long _now;
    private int _pageRequests;

    [Theory]
    [InlineData("loop", 5_000, 0, 200, SessionTtl, 0.45)]
    [InlineData("loop", 5_000, 0, 4_000, SessionTtl, 0.45)]
    [InlineData("loop", 5_000, 0, 1_000, 0, 0.45)]
    [InlineData("loop", 5_000, SessionTtl, 1_000, SessionTtl, 0.45)]
    [InlineData("loop", 300, SessionTtl, 1_000, SessionTtl, 0.45)]
    [InlineData("loop", 100, 86_400_000, 1_000, 86_400_000, 0.45)]
    [InlineData("fitting loop", 5_000, 0, 1_000, SessionTtl, 0.45)]
    [InlineData("random", 5_000, SessionTtl, 1_000, SessionTtl, 0.45)]
    [InlineData("long tail", 5_000, 600_000, 1_000, SessionTtl, 0.55)]
    [InlineData("long tail", 5_000, SessionTtl, 200, SessionTtl, 0.55)]
    [Trait("Tier", "integration")]
    public void New_sessions_and_locks_survive_heavy_page_traffic_until_first_read(
        string pattern, int pagesPerSecond, int pageTtl, int sessionBytes, int sessionTtl, double maxMissRatio)
    {
        const int Sessions = 200;
        const int StepsUntilRead = 10 * StepsPerSecond;
        int pagesPerStep = pagesPerSecond / StepsPerSecond;
        while (_pageRequests < 8 * LoopPages) RequestPages(pattern, pagesPerStep, pageTtl);

        int requestsBefore = _pageRequests;
        int misses = 0;
        int lost = 0;
        for (int step = 0; step < Sessions + StepsUntilRead || _pageRequests % LoopPages >= pagesPerStep; step++)
        {
            misses += RequestPages(pattern, pagesPerStep, pageTtl);
            GetOrSet($"session:{step}", sessionBytes, sessionTtl);
            Set($"lock:{step}", bytes: 16, ttl: 30_000);
            if (step < StepsUntilRead) continue;
            if (!Has($"session:{step - StepsUntilRead}")) lost++;
            if (!Has($"lock:{step - StepsUntilRead}")) lost++;
        }

        double missRatio = (double)misses / (_pageRequests - requestsBefore);
        output.WriteLine($"{lost} entries were lost, and {missRatio:P1} of the pages missed.");
        lost.ShouldBeLessThanOrEqualTo(2 * Sessions / 100);
        missRatio.ShouldBeLessThanOrEqualTo(maxMissRatio);
    }

    // For the placeholders, see FormatKey.
    [Theory]
    [InlineData("long tail", "page:{0}", "session:{0}", SessionTtl)]
    [InlineData("long tail", "page:{0}", "session:{0}", 0)]
    [InlineData("long tail", "page{0}", "session{0}", 0)]
    [InlineData("long tail", "shop:v2:page:{2}", "shop:v2:session:{2}", 0)]
    [InlineData("long tail", "user:{0}:feed", "user:{0}:session", 0)]
    [InlineData("long tail", "/{2}/{0}.html", "{1:D}", 0)]
    [InlineData("long tail", "{1:N}", "{1:D}", 0)]
    [InlineData("long tail", "{1:D}", "PHPREDIS_SESSION:{1:N}", 0)]
    [InlineData("long tail", "{3}:{0}", "session:{0}", 0)]
    [InlineData("long tail", "{3}:{0}", "session:{0}", SessionTtl)]
    [InlineData("long tail", "{2}", "session:{0}", 0)]
    [InlineData("long tail", "{2}:page:{0}", "{2}:session:{0}", 0)]
    [InlineData("long tail", "page:{4}", "session:{0}", 0)]
    [InlineData("long tail", "/{4}", "session:{0}", SessionTtl)]
    [InlineData("loop", "page:{0}", "session:{0}", 0)]
    [Trait("Tier", "integration")]
    public void Sessions_survive_a_flood_of_entries_with_the_same_size_and_TTL(
        string pattern, string page, string session, int ttl)
    {
        const int Steps = 200;
        const int StepsUntilRead = 3 * StepsPerSecond;
        int lost = 0;
        for (int step = 0; step < Steps; step++)
        {
            _now += 1_000 / StepsPerSecond;
            for (int i = 0; i < 300; i++) GetOrSet(FormatKey(page, GetNextPage(pattern)), bytes: 1_000, ttl);
            GetOrSet(FormatKey(session, step), bytes: 1_000, ttl);
            if (step >= StepsUntilRead && !Has(FormatKey(session, step - StepsUntilRead))) lost++;
        }

        lost.ShouldBeLessThanOrEqualTo((Steps - StepsUntilRead) / 100);
    }

    [Fact]
    public void Locks_survive_a_flood_of_entries_with_many_sizes_and_TTLs()
    {
        const int StepsUntilRead = 3 * StepsPerSecond;
        RequestPages("loop", 6 * LoopPages, ttl: 0);
        for (int step = 0; step < 4 * StepsUntilRead; step++)
        {
            _now += 1_000 / StepsPerSecond;
            for (int i = 0; i < 80; i++) Set($"once:{step}:{i}", _random.Next(2_000), ttl: 200_000 << (i % 8));
            Set($"lock:{step}", bytes: 16, ttl: 30_000);

            // The start of the flood can fill the grace queue.
            if (step >= 2 * StepsUntilRead) Has($"lock:{step - StepsUntilRead}").ShouldBeTrue($"step {step}");
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(50)]
    public void Hot_keys_survive_one_time_writes_at_any_rate(int millisecondsPerWrite)
    {
        string[] hot = CreateKeys("hot", 5_000);
        for (int pass = 0; pass < 8; pass++) Array.ForEach(hot, key => GetOrSet(key, bytes: 1_000, ttl: 0));

        foreach (string key in CreateKeys("once", 25_000))
        {
            _now += millisecondsPerWrite;
            Set(key, bytes: 1_000, ttl: 0);
        }

        hot.Count(Has).ShouldBeGreaterThanOrEqualTo(hot.Length * 99 / 100);
    }

    [Fact]
    public void Unread_sessions_survive_a_later_burst_of_one_time_writes()
    {
        RequestPages("loop", 8 * LoopPages, ttl: 0);
        string[] sessions = CreateKeys("session", 200);
        foreach (string key in sessions) Set(key, bytes: 1_000, SessionTtl);

        foreach (string key in CreateKeys("once", 25_000)) Set(key, bytes: 1_000, ttl: 60_000);

        sessions.Count(Has).ShouldBeGreaterThanOrEqualTo(198);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void Unread_sessions_survive_being_migrated_into_a_full_cache()
    {
        RequestPages("loop", 8 * LoopPages, ttl: 0);
        string[] sessions = CreateKeys("session", 200);
        foreach (string key in sessions) Set(key, bytes: 200, SessionTtl);

        foreach (string key in sessions)
        {
            EntryUsage usage = _store.GetUsage(new EntryKey(key.Bytes()), _now)!.Value;
            var copy = new WriteOptions(1, ExpiresAt: _now + SessionTtl) { Frequency = usage.Frequency };
            _store.Write(new EntryKey($"copy-of-{key}".Bytes()), _value.AsSpan(0, 200), in copy, _now);
        }

        RequestPages("loop", LoopPages, ttl: 0);
        sessions.Count(key => Has($"copy-of-{key}")).ShouldBe(sessions.Length);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void Unread_sessions_are_eventually_evicted_but_survive_when_written_again()
    {
        RequestPages("loop", 8 * LoopPages, ttl: 0);
        string[] sessions = CreateKeys("session", 200);
        foreach (string key in sessions) Set(key, bytes: 200, SessionTtl);

        for (int minute = 0; minute < 12; minute++)
        {
            _now += 60_000;
            RequestPages("loop", LoopPages, ttl: 0);
        }

        string[] evicted = [.. sessions.Where(key => !Has(key))];
        evicted.Length.ShouldBeGreaterThan(180);
        foreach (string key in evicted[..10]) Set(key, bytes: 200, SessionTtl);
        RequestPages("loop", LoopPages, ttl: 0);
        evicted.Count(Has).ShouldBe(10);
    }

    public void Dispose() => _store.Dispose();

    private static string[] CreateKeys(string prefix, int count) =>
        [.. Enumerable.Range(0, count).Select(number => $"{prefix}:{number}")];

    // Replaces {0} with the number, {1} with a GUID, {2} with random letters, {3} with one of twelve letters, and {4}
    // with a varying number of words.
    private static string FormatKey(string format, int number)
    {
        Span<byte> bytes = stackalloc byte[16];
        new Random(number).NextBytes(bytes);
        var guid = new Guid(bytes);
        string letters = string.Concat(bytes.ToArray().Select(value => (char)('a' + value % 26)));
        char category = (char)('a' + number % 12);
        string words = letters.Replace('a', '-').Replace('b', '-').Replace('c', '/');
        return string.Format(CultureInfo.InvariantCulture, format, number, guid, letters, category, words);
    }

    // Advances the time by one step, and returns the number of misses.
    private int RequestPages(string pattern, int count, int ttl)
    {
        _now += 1_000 / StepsPerSecond;
        return Enumerable.Range(0, count).Count(_ => !GetOrSet($"page:{GetNextPage(pattern)}", bytes: 1_000, ttl));
    }

    private int GetNextPage(string pattern)
    {
        _pageRequests++;
        return pattern switch
        {
            "loop" => _pageRequests % LoopPages,
            "fitting loop" => _pageRequests % 7_000,
            "random" => _random.Next(LoopPages),
            _ => (int)Math.Pow(10_000_000, _random.NextDouble()),
        };
    }

    private bool GetOrSet(string key, int bytes, int ttl)
    {
        if (Has(key)) return true;
        Set(key, bytes, ttl);
        return false;
    }

    private bool Has(string key)
    {
        var sink = default(DiscardingSink);
        return _store.Read(new EntryKey(key.Bytes()), _now, ref sink) is ReadStatus.Found;
    }

    private void Set(string key, int bytes, int ttl)
    {
        var options = new WriteOptions(1, ExpiresAt: ttl == 0 ? 0 : _now + ttl);
        _store.Write(new EntryKey(key.Bytes()), _value.AsSpan(0, bytes), in options, _now);
    }
}
