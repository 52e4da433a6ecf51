using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Tests.Collections;

/// <summary>Tests commands that look up many members, in collections of one leaf and of many.</summary>
public sealed class SetAlgebraTests
{
    private static readonly int[] Sizes = [0, 1, 12, 40, 110, 400, 1_500];

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 12)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Results_equal_those_of_a_model(int seed) => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        var random = new Random(seed);
        int padding = seed % 2 == 0 ? 50 : 0;
        Dictionary<string, int>[] sets = [.. Enumerable.Range(0, 3).Select(_ => CreateSet(random, padding))];
        for (int i = 0; i < sets.Length; i++) await StoreAsync(client, i, sets[i]);
        string[] all = [.. sets.SelectMany(set => set.Keys).Distinct()];
        string[] common = [.. all.Where(name => sets.All(set => set.ContainsKey(name)))];
        string[] rest = [.. sets[0].Keys.Except(sets[1].Keys).Except(sets[2].Keys)];

        foreach ((string operation, string[] names) in new[] { ("UNION", all), ("INTER", common), ("DIFF", rest) })
        {
            var scores = names.ToDictionary(name => name, name => sets.Sum(set => set.GetValueOrDefault(name)));
            string sorted = Format(scores
                .OrderBy(member => member.Value)
                .ThenBy(member => member.Key, StringComparer.Ordinal)
                .Select(member => $"{member.Key}, {member.Value}"));
            (await client.CallAsync($"Z{operation} 3 z0 z1 z2 WITHSCORES")).ShouldBe(sorted);
            (await client.CallAsync($"Z{operation}STORE result 3 z0 z1 z2")).ShouldBe($":{names.Length}");
            (await client.CallAsync("ZRANGESTORE copy result 0 -1 REV")).ShouldBe($":{names.Length}");
            foreach (string key in new[] { "result", "copy" })
            {
                (await client.CallAsync($"ZRANGE {key} 0 -1 WITHSCORES")).ShouldBe(sorted);
                (await client.CallAsync(["ZMSCORE", key, "missing", .. names]))
                    .ShouldBe(Format(["(nil)", .. names.Select(name => $"{scores[name]}")]));
            }

            RespReply members = await client.RequestAsync($"S{operation} s0 s1 s2");
            members.Items.Select(item => item.Text).ToHashSet().SetEquals(names).ShouldBeTrue();
            members.Items.Count.ShouldBe(names.Length);
        }

        (await client.CallAsync("ZINTERCARD 3 z0 s1 z2")).ShouldBe($":{common.Length}");
    });

    // Redis combines the sources from the smallest to the largest, which matters for infinities and for rounding.
    [Theory]
    [InlineData("ZINTER 2 L S WEIGHTS 1 0 WITHSCORES", "5 1 inf", "[x, 5]")]
    [InlineData("ZINTER 3 L M S WITHSCORES", "inf -inf 1", "[x, 0]")]
    [InlineData("ZINTER 3 L M S WITHSCORES", "0.1 0.2 0.3", "[x, 0.59999999999999998]")]
    public void An_intersection_has_the_same_scores_on_any_owners(string command, string scores, string expected) =>
        RespCluster.Run(3, async cluster =>
        {
            TestClient client = cluster.Connect();
            int[] sizes = [3_000, 2_000, 5];
            string[] keys = [.. sizes.Select((_, i) => cluster.KeyOwnedBy(i))];
            for (int i = 0; i < keys.Length; i++)
            {
                IEnumerable<string> others = Enumerable.Range(0, sizes[i]).SelectMany(n => new[] { "0", $"m{i}:{n}" });
                await client.CallAsync(["ZADD", keys[i], scores.Split(' ')[i], "x", .. others]);
            }

            string[] words = Array.ConvertAll(
                command.Split(' '), word => word switch { "L" => keys[0], "M" => keys[1], "S" => keys[2], _ => word });

            (await client.CallAsync([.. words])).ShouldBe(expected);
        });

    [Fact]
    public void A_member_that_several_small_sets_have_is_subtracted_once() => RespCluster.Run(1, cluster =>
        cluster.Connect().ExpectAsync("""
            ZADD z 1 a 2 b 3 c 4 d => :4
            SADD s b x => :2
            ZDIFF 3 z s s => [a, c, d]
            """));

    [Fact]
    public void Lookups_see_the_changes_that_their_command_makes_between_them() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        string[] members = [.. Enumerable.Range(0, 60).Select(i => $"m{i}")];
        string[] missing = [.. Enumerable.Range(0, 30).Select(i => $"x{i}")];
        await client.CallAsync(["SADD", "s", "", .. members]);

        string reply = await client.CallAsync(
            ["SREM", "s", .. missing, "m5", "m40", .. missing, "m5", "", "m59", .. missing, "m59", "m0"]);

        reply.ShouldBe(":5");
        (await client.CallAsync("SMEMBERS s")).ShouldBe(Format(members.Except(["m0", "m5", "m40", "m59"])));
    });

    [Theory]
    [InlineData("ZUNIONSTORE result 2 z0 z1", 200)]
    [InlineData("ZINTERSTORE result 2 z0 z1", 120)]
    [InlineData("ZINTERCARD 2 z0 z1", 300)]
    [InlineData("SINTERCARD 2 s0 s1", 500)]
    public void Hundreds_of_members_are_combined_without_a_worker(string command, int count) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            var set = Enumerable.Range(0, count).ToDictionary(i => $"m{i}");
            for (int i = 0; i < 2; i++) await StoreAsync(client, i, set);

            new CommandParser().Parse(TestClient.Encode(command), out CommandArguments arguments, out _);
            var row = (DataCommand)cluster.Servers[0].Commands.Resolve(arguments, out _)!;
            CacheGroup group = cluster.Servers[0].Node.GetGroup(PinyonNodeOptions.DefaultGroup);
            using var reply = new RespWriter();
            cluster.Servers[0].Features.GetRequired<RespProcedure>()
                .TryRunLocally(group, row, arguments, reply, out _)
                .ShouldBeTrue();
            reply.ErrorCount.ShouldBe(0);
        });

    private static string Format(IEnumerable<string> items) => $"[{string.Join(", ", items)}]";

    // Scores repeat, so that names decide the order too.
    private static Dictionary<string, int> CreateSet(Random random, int padding)
    {
        int size = Sizes[random.Next(Sizes.Length)];
        return Enumerable.Range(0, size * 3 / 2)
            .OrderBy(_ => random.Next())
            .Take(size)
            .ToDictionary(i => $"{i}".PadRight(padding, '.'), _ => random.Next(-5, 6));
    }

    private static async Task StoreAsync(TestClient client, int number, Dictionary<string, int> set)
    {
        if (set.Count == 0) return;
        await client.CallAsync(["SADD", $"s{number}", .. set.Keys]);
        IEnumerable<object> members = set.SelectMany(member => new object[] { member.Value, member.Key });
        await client.CallAsync(["ZADD", $"z{number}", .. members]);
    }
}
