using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Resp.Tests.Collections;

/// <summary>Compares random changes of stored collections with the same changes of .NET collections.</summary>
public sealed class CollectionModelTests
{
    private const int Steps = 1_500;

    private static readonly Comparer<(double Score, string Member)> ScoreOrder =
        Comparer<(double Score, string Member)>.Create(static (a, b) =>
            a.Score == b.Score ? string.CompareOrdinal(a.Member, b.Member) : a.Score.CompareTo(b.Score));

    private static ReadOnlySpan<byte> Key => "key"u8;

    /// <summary>Short items fill leaves, and long ones give deep trees and leaves above the page size.</summary>
    public static TheoryData<int> MaxItemLengths => [10, 700, 6_000];

    [Theory]
    [MemberData(nameof(MaxItemLengths))]
    [Trait("Tier", "integration")]
    public void A_hash_matches_a_reference_dictionary_as_it_grows_and_shrinks(int maxLength) => Run(transact =>
    {
        var random = new Random(maxLength);
        Dictionary<string, string> model = [];
        for (int step = 0; step < Steps; step++)
        {
            transact(keyspace =>
            {
                using var hash = HashCollection.Open(keyspace, Key, EntryType.Hash, OpenMode.Write);
                if (step % 50 == 0) ToPairs(hash.All).Order().ShouldBe(model.Select(p => (p.Key, p.Value)).Order());
                for (int i = random.Next(8); i > 0; i--)
                {
                    string field = $"f{random.Next(1_000)}";
                    if (IsGrowing(step, random))
                    {
                        string value = CreateText(random, maxLength);
                        hash.Set(Bytes(field), Bytes(value)).ShouldBe(!model.ContainsKey(field));
                        model[field] = value;
                        continue;
                    }

                    if (model.Count > 0 && i > 1) field = Text(hash[random.Next(model.Count)].Name);
                    hash.TryGet(Bytes(field), out ReadOnlySpan<byte> stored).ShouldBe(model.ContainsKey(field));
                    Text(stored).ShouldBe(model.GetValueOrDefault(field, ""));
                    hash.Remove(Bytes(field)).ShouldBe(model.Remove(field));
                }

                hash.Commit().ShouldBeNull();
                keyspace.Contains(Key).ShouldBe(model.Count > 0);
            });
        }
    });

    [Theory]
    [MemberData(nameof(MaxItemLengths))]
    [Trait("Tier", "integration")]
    public void A_list_matches_a_reference_list_as_it_grows_and_shrinks(int maxLength) => Run(transact =>
    {
        var random = new Random(maxLength);
        List<string> model = [];
        for (int step = 0; step < Steps; step++)
        {
            transact(keyspace =>
            {
                using var list = ListCollection.Open(keyspace, Key, OpenMode.Write);
                if (step % 50 == 0)
                {
                    ToNames(list.GetRange(0, list.Count)).ShouldBe(model);
                    ToNames(list.GetRange(list.Count - 1, list.Count, true)).ShouldBe(Enumerable.Reverse(model));
                }

                for (int i = random.Next(5); i > 0; i--)
                {
                    int index = Math.Clamp(random.Next(-model.Count, 2 * model.Count), 0, model.Count);
                    string element = CreateText(random, maxLength);
                    if (IsGrowing(step, random))
                    {
                        list.Insert(index, Bytes(element));
                        model.Insert(index, element);
                    }
                    else if (index < model.Count && random.Next(3) == 0)
                    {
                        list.Replace(index, Bytes(element));
                        model[index] = element;
                    }
                    else
                    {
                        int count = Math.Min(model.Count - index, random.Next(50) == 0 ? 200 : 2);
                        list.RemoveRange(index, count);
                        model.RemoveRange(index, count);
                    }
                }

                list.Commit().ShouldBeNull();
            });
        }
    });

    [Theory]
    [MemberData(nameof(MaxItemLengths))]
    [Trait("Tier", "integration")]
    public void A_sorted_set_with_many_equal_scores_matches_a_reference_list(int maxLength) => Run(transact =>
    {
        var random = new Random(maxLength);
        double[] scores = [double.NegativeInfinity, -1.5, -0.0, 0, 1, 2, double.PositiveInfinity];
        string[] members = [.. Enumerable.Range(0, 700).Select(n => $"{n}{CreateText(random, maxLength / 2)}")];
        List<(double Score, string Member)> model = [];
        for (int step = 0; step < Steps; step++)
        {
            transact(keyspace =>
            {
                using var set = SortedSetCollection.Open(keyspace, Key, OpenMode.Write);
                if (step % 50 == 0) ToNames(set.GetRange(0, set.Count)).ShouldBe(model.Select(each => each.Member));
                for (int i = random.Next(6); i > 0; i--)
                {
                    string member = members[random.Next(members.Length)];
                    double score = random.Next(2) == 0 ? scores[random.Next(scores.Length)] : random.Next(-50, 50);
                    int rank = model.FindIndex(each => each.Member == member);
                    set.GetScore(Bytes(member)).ShouldBe(rank < 0 ? null : model[rank].Score);
                    set.GetRank(new ScoreBound(score, false)).ShouldBe(model.Count(each => each.Score < score));
                    set.GetRank(new ScoreBound(score, true)).ShouldBe(model.Count(each => each.Score <= score));
                    if (IsGrowing(step, random))
                    {
                        set.Set(Bytes(member), score).ShouldBe(rank < 0);
                        if (rank >= 0) model.RemoveAt(rank);
                        model.Insert(~model.BinarySearch((score, member), ScoreOrder), (score, member));
                        continue;
                    }

                    int start = random.Next(model.Count);
                    int count = Math.Min(model.Count - start, 2);
                    set.RemoveRange(start, count);
                    model.RemoveRange(start, count);
                }

                set.Commit().ShouldBeNull();
            });
        }
    });

    [Fact]
    public void A_scan_returns_every_stable_member_while_others_are_added_and_removed() => Run(transact =>
    {
        string[] remaining = [.. Enumerable.Range(0, 2_000).Select(n => $"remaining-{n}")];
        transact(keyspace => ChangeSet(keyspace, added: remaining));
        HashSet<string> seen = [];
        ulong cursor = 0;
        int calls = 0;
        do
        {
            string[] others = [.. Enumerable.Range(0, 3_000).Select(n => $"other-{n}")];
            transact(keyspace => ChangeSet(keyspace, calls % 2 == 0 ? others : [], calls % 2 == 0 ? [] : others));
            transact(keyspace =>
            {
                using var set = HashCollection.Open(keyspace, Key, EntryType.Set, OpenMode.Read);
                seen.UnionWith(ToNames(set.Scan(ref cursor, minCount: 10)));
            });
            cursor.ShouldBeLessThan(1UL << 52);
            calls++;
        }
        while (cursor != 0);

        calls.ShouldBeGreaterThan(10);
        remaining.Except(seen).ShouldBeEmpty();
    });

    [Fact]
    public void A_set_releases_memory_when_most_of_its_members_are_removed() => Run(transact =>
    {
        string[] members = [.. Enumerable.Range(0, 20_000).Select(n => $"member-{n:D12}")];
        transact(keyspace => ChangeSet(keyspace, added: members).ShouldBeLessThan(40 * members.Length));
        transact(keyspace => ChangeSet(keyspace, added: [], removed: members[100..]));
        transact(keyspace => ChangeSet(keyspace, added: ["one more"]).ShouldBeLessThan(32 << 10));
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_randomly_corrupted_collection_throws_only_CacheException() => Run(transact =>
    {
        var random = new Random(1);
        byte[] intact = [];
        transact(keyspace =>
        {
            using var set = SortedSetCollection.Open(keyspace, Key, OpenMode.Write);
            for (int n = 0; n < 400; n++) set.Set(Bytes($"member-{n}"), n % 7);
            set.Commit().ShouldBeNull();
            keyspace.View.TryRead(Key, out _, out ReadOnlySpan<byte> value).ShouldBeTrue();
            intact = value.ToArray();
        });

        int failures = 0;
        for (int round = 0; round < 1_000; round++)
        {
            byte[] damaged = [.. intact];
            damaged[random.Next(round % 2 == 0 ? 80 : damaged.Length)] ^= (byte)(1 << random.Next(8));
            transact(keyspace =>
            {
                keyspace.Set(Key, damaged, new EntryAttributes { Type = EntryType.SortedSet }).ShouldBeNull();
                try
                {
                    using var set = SortedSetCollection.Open(keyspace, Key, OpenMode.Write);
                    ToNames(set.GetRange(0, set.Count));
                    for (int n = 0; n < 400; n += 3) set.Set(Bytes($"member-{n}"), 9);
                    set.Commit();
                }
                catch (CacheException)
                {
                    failures++;
                }
            });
        }

        failures.ShouldBeGreaterThan(100);
    });

    private static void Run(Action<Action<Action<Keyspace>>> test) => RespCluster.Run(1, cluster =>
    {
        PinyonNode node = cluster.Virtual.Nodes[0].Node;
        CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);

        // With a small budget, lookups keep dropping unchanged leaves.
        var budget = new MemoryBudget(maxBytes: 8 << 20);
        test(body =>
        {
            using ProcedureContext transaction = group.Api.CreateProcedureContext(ProcedureKind.Update);
            transaction.Declare(Key);
            transaction.TryBegin().ShouldBeTrue();
            transaction.Meter.Seal(); // The body cannot be repeated on a worker.
            body(new Keyspace(transaction, node.Api.UnixClock, observer: null, int.MaxValue, budget));
        });
        return Task.CompletedTask;
    });

    // Returns the length of the set's value afterwards.
    private static long ChangeSet(Keyspace keyspace, string[] added, string[]? removed = null)
    {
        using var set = HashCollection.Open(keyspace, Key, EntryType.Set, OpenMode.Write);
        foreach (string member in added) set.Set(Bytes(member));
        foreach (string member in removed ?? []) set.Remove(Bytes(member)).ShouldBeTrue();
        set.Commit().ShouldBeNull();
        keyspace.TryPeek(Key, out EntryMetadata entry).ShouldBeTrue();
        return entry.Length;
    }

    // The collection mostly grows in the first and last third of the steps, and mostly shrinks in between.
    private static bool IsGrowing(int step, Random random) => random.Next(10) < (3 * step / Steps == 1 ? 2 : 9);

    private static string CreateText(Random random, int maxLength) =>
        new((char)('a' + random.Next(26)), random.Next(random.Next(maxLength) + 1));

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);

    private static string Text(ReadOnlySpan<byte> bytes) => Encoding.ASCII.GetString(bytes);

    private static List<string> ToNames(ItemRange items) => [.. ToPairs(items).Select(pair => pair.Name)];

    private static List<(string Name, string Value)> ToPairs(ItemRange items)
    {
        List<(string, string)> pairs = [];
        foreach (Item item in items) pairs.Add((Text(item.Name), Text(item.Value)));
        return pairs;
    }
}
