using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Typed;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests the built-in formats of tuples, times and parsable types, and the partitions of their keys.</summary>
[Collection(typeof(RunsAlone))]
public sealed class KeyFormatTests
{
    public static TheoryData<int> Seeds => [1, 2, 3];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Tuples_have_the_documented_texts()
    {
        Check(("acme", 42), "acme:42", "acme:042", @"\acme:42", "acme", "acme:42:", @"acme:42\");
        Check((@"a:b\", ""), @"a\:b\\:", @"a:b\\:");
        Check((DayOfWeek.Monday, new DateOnly(2026, 2, 3), -1L), "Monday:2026-02-03:-1", "1:2026-02-03:-1");
        Check((1, 2, 3, 4), "1:2:3:4");
        Check((1, 2, 3, 4, 5), "1:2:3:4:5");
        Check((1, 2, 3, 4, 5, 6), "1:2:3:4:5:6");
        Check((1, 2, 3, 4, 5, 6, 7), "1:2:3:4:5:6:7");
        Check((("a:b", 1), 2), @"a\\\:b\:1:2", "a:b:1:2");
        Check((new Sku("pine"), 1.5m), "pine:1.5", "PINE:1.5");
    }

    [Fact]
    public void Times_and_numbers_keep_their_precision_and_kind_in_any_culture()
    {
        DateTime time = new DateTime(2026, 2, 3, 4, 5, 6, DateTimeKind.Unspecified).AddTicks(7);
        const string Text = "2026-02-03T04:05:06.0000007";
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        culture.NumberFormat.NumberDecimalSeparator = ",";
        CultureInfo original = CultureInfo.CurrentCulture;
        CultureInfo.CurrentCulture = culture;
        try
        {
            Check(time, Text, "2026-02-03T04:05:06", $"{Text}+00:00");
            Check(DateTime.SpecifyKind(time, DateTimeKind.Utc), $"{Text}Z");
            Check(DateTime.SpecifyKind(time, DateTimeKind.Local), $"{Text}L", $"{Text}ZL");
            Check(new DateTimeOffset(time, TimeSpan.FromHours(2)), $"{Text}+02:00", Text, $"{Text}Z");
            Check(TimeOnly.FromDateTime(time), "04:05:06.0000007", "04:05");
            Check(TimeSpan.MinValue, "-10675199.02:48:05.4775808");
            Check(1.50m, "1.5", "1.50", "1,5");
            Check(0.0000000000000000000000000001m, "0.0000000000000000000000000001");
            Check(decimal.MinValue, "-79228162514264337593543950335");
            Check(' ', " ", "  ");
            Check(0.1, "0.1", "0.10");
        }
        finally
        {
            CultureInfo.CurrentCulture = original;
        }
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Random_tuples_round_trip_and_never_share_a_text(int seed)
    {
        var random = new Random(seed);
        KeyFormat<(string, string, string)> format = GetFormat<(string, string, string)>();
        Dictionary<string, (string, string, string)> keys = [];
        Dictionary<string, (string, string)> partitions = [];
        for (int i = 0; i < 5000; i++)
        {
            (string, string, string) key = (CreateText(random, 3), CreateText(random, 3), CreateText(random, 3));
            string text = format.Format(key);
            string partition = format.MergeLoadsBy!(text)!;

            format.TryParse(text, out (string, string, string) parsed).ShouldBeTrue(text);
            parsed.ShouldBe(key);
            if (!keys.TryAdd(text, key)) keys[text].ShouldBe(key);
            partitions.TryAdd(partition, (key.Item1, key.Item2));
            partitions[partition].ShouldBe((key.Item1, key.Item2));
        }

        partitions.Values.ShouldBeUnique();
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void No_two_random_texts_are_accepted_for_one_tuple(int seed)
    {
        var random = new Random(seed);
        KeyFormat<(string, int)> format = GetFormat<(string, int)>();
        Dictionary<(string, int), string> texts = [];
        for (int i = 0; i < 3000; i++)
        {
            string text = CreateText(random, 6) + CreateText(random, 1).PadRight(1, '1');
            string? partition = format.MergeLoadsBy!(text);
            if (!format.TryParse(text, out (string, int) key)) continue;

            if (!texts.TryAdd(key, text)) texts[key].ShouldBe(text);
            text.ShouldBe($"{partition}:{key.Item2}");
        }

        texts.Count.ShouldBeGreaterThan(20);
    }

    [Fact]
    public void A_registered_format_wins_for_a_tuple_and_for_a_part()
    {
        GetFormat<(int, int)>(pinyon => pinyon.AddKeyFormat<(int A, int B)>(key => $"{key.A}-{key.B}", _ => (1, 2)))
            .Format((1, 2)).ShouldBe("1-2");
        GetFormat<(Version, int)>(pinyon => pinyon.AddKeyFormat(key => $"v:{key}", text => Version.Parse(text[2..])))
            .Format((new Version(1, 2), 3)).ShouldBe(@"v\:1.2:3");
    }

    [Fact]
    public void A_key_that_its_own_parser_does_not_restore_is_refused()
    {
        Should.Throw<ArgumentException>(() => GetFormat<Sku>().Format(new Sku("Pine")));
        Should.Throw<ArgumentException>(() => GetFormat<(Sku, int)>().Format((new Sku("Pine"), 1)));
    }

    [Fact]
    public void A_tuple_with_an_unsupported_shape_names_the_fix()
    {
        Check<(int?, int)>();
        Check<ValueTuple<int>>();
        Check<(int, int, int, int, int, int, int, int)>();
        Check<Tuple<int, int>>();

        static void Check<TKey>()
            where TKey : notnull =>
            Should.Throw<InvalidOperationException>(() => GetFormat<TKey>()).Message.ShouldContain("AddKeyFormat");
    }

    [Fact]
    public void Tuples_are_local_hits_without_allocation_and_a_null_part_is_no_empty_one() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddGroup<(string, long), string>("orders", ((string, long) key) => $"{key}"),
        async cluster =>
        {
            var orders = cluster.Nodes[0].Get<ITypedGroup<(string, long), string>>();
            for (int i = 0; i < 3 * 200; i++)
            {
                (string, long) key = (new string('a', i % 10), i / 10 % 20);
                (await orders.GetAsync(key)).ShouldBe($"{key}");
            }

            // The analysis allocates for the few hits that it samples.
            int freeHits = 0;
            for (int i = 0; i < 100; i++)
            {
                (string, long) key = (new string('a', i % 10), i / 10);
                long before = Allocations.OnThisThread();
                ValueTask<string?> hit = orders.GetAsync(key);
                if (Allocations.OnThisThread() == before && hit.IsCompleted) freeHits++;
                (await hit).ShouldBe($"{key}");
            }

            freeHits.ShouldBeGreaterThan(90);
            await Assert.ThrowsAsync<ArgumentException>(async () => await orders.GetAsync((null!, 1), Cancellation));
            await cluster.Nodes[1].GetGroup("orders").RemoveAsync("aa:1");
            (await orders.GetIfPresentAsync(("aa", 1))).ShouldBeNull();
        });

    [Fact]
    public void Equal_tuples_with_different_texts_have_their_own_objects() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup<(int, DateTime), string>("days", ((int, DateTime Day) key) => $"{key.Day.Kind}"),
        async cluster =>
        {
            var days = cluster.Nodes[0].Get<ITypedGroup<(int, DateTime), string>>();
            for (int i = 0; i < 12; i++)
            {
                var kind = (DateTimeKind)(i % 3);
                (await days.GetAsync((1, new DateTime(ticks: 0, kind)))).ShouldBe($"{kind}");
            }

            cluster.Nodes[0].GetGroup("days").Api.L2.Counters.L1Hits.Value.ShouldBeGreaterThanOrEqualTo(6);
        });

    [Fact]
    public void The_hash_of_a_tuple_covers_all_bits_of_its_parts() =>
        Enumerable.Range(0, 1000).Select(i => L1Key.Of(("acme", ((long)i << 32) + i)).Hash).Distinct().Count()
            .ShouldBeGreaterThan(990);

    [Fact]
    public void Numbers_and_times_share_a_partition_and_tuples_share_all_but_their_last_part()
    {
        GetPartitioner<int>()!("1").ShouldBe("");
        GetPartitioner<int>()!("no number").ShouldBe("");
        GetPartitioner<Guid>().ShouldNotBeNull();
        GetPartitioner<DayOfWeek>().ShouldNotBeNull();
        GetPartitioner<DateOnly>().ShouldNotBeNull();
        GetPartitioner<DateTime>().ShouldNotBeNull();

        Func<CacheKey, string?> partition = GetPartitioner<(string, string)>()!;
        partition(@"acme:a\:b").ShouldBe("acme");
        partition(@"acme\\:b").ShouldBe(@"acme\\");
        partition(@"acme\").ShouldBeNull();
        partition(new CacheKey(new byte[] { 0xff, 0x5c })).ShouldBeNull();
    }

    [Fact]
    public void Other_keys_merge_only_by_the_function_of_their_group()
    {
        GetPartitioner<string>().ShouldBeNull();
        GetPartitioner<Sku>().ShouldBeNull();
        GetPartitioner<decimal>().ShouldBeNull();
        GetPartitioner<int>(pinyon => pinyon.AddKeyFormat(key => $"{key}", int.Parse)).ShouldBeNull();
        GetPartitioner<int>(pinyon => pinyon.AddGroup<int, string>("texts", (int _) => "")).ShouldBeNull();
        GetPartitioner<int>(configure: group => group.MergeLoadsBy = null).ShouldBeNull();
        GetPartitioner<string>(configure: group => group.MergeLoadsBy = _ => "all")!("a").ShouldBe("all");
    }

    private static string CreateText(Random random, int maxLength) =>
        random.GetString(@"::\a01", random.Next(maxLength + 1));

    private static void Check<TKey>(TKey key, string text, params string[] otherSpellings)
        where TKey : notnull
    {
        KeyFormat<TKey> format = GetFormat<TKey>();
        format.Format(key).ShouldBe(text);
        format.TryParse(text, out TKey? parsed).ShouldBeTrue(text);
        parsed.ShouldBe(key);
        foreach (string other in otherSpellings) format.TryParse(other, out _).ShouldBeFalse(other);
    }

    private static KeyFormat<TKey> GetFormat<TKey>(Action<PinyonBuilder>? register = null)
        where TKey : notnull
    {
        PinyonBuilder pinyon = new ServiceCollection().AddPinyon();
        register?.Invoke(pinyon);
        using ServiceProvider provider = pinyon.Services.BuildServiceProvider();
        return KeyFormat<TKey>.Get(provider, "texts");
    }

    private static Func<CacheKey, string?>? GetPartitioner<TKey>(
        Action<PinyonBuilder>? registerLater = null, Action<GroupOptions>? configure = null)
        where TKey : notnull
    {
        PinyonBuilder pinyon = new ServiceCollection().AddPinyon().AddBatchGroup(
            "texts",
            (IReadOnlyList<TKey> _, CancellationToken _) => Task.FromResult(new Dictionary<TKey, string>()),
            configure);
        registerLater?.Invoke(pinyon);
        using ServiceProvider provider = pinyon.Services.BuildServiceProvider();
        return provider.GetRequiredService<IOptions<PinyonOptions>>().Value.GetOrAddGroup("texts").MergeLoadsBy;
    }

    /// <summary>A strongly typed identifier whose text loses the case of its code.</summary>
    private readonly record struct Sku(string Code) : IParsable<Sku>, IFormattable
    {
        static Sku IParsable<Sku>.Parse(string s, IFormatProvider? provider) => new(s);

        static bool IParsable<Sku>.TryParse(string? s, IFormatProvider? provider, out Sku result)
        {
            result = new(s ?? "");
            return s is not null;
        }

        public string ToString(string? format, IFormatProvider? formatProvider) => Code.ToLowerInvariant();
    }
}
