using Pinyon.Resp.Tests.Execution;

namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests the costs, long replies and events of sorted sets and lists, at any of three nodes.</summary>
[Collection(typeof(RunsAlone))]
public sealed class OrderedCollectionTests
{
    private const int Count = 5_000;
    private const int MemberLength = 400;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [Trait("Tier", "integration")]
    public void Single_element_commands_do_not_copy_a_large_collection(int owner) =>
        ExecutionCluster.Run(_ => { }, async cluster =>
        {
            TestClient client = cluster.Connect();
            (string set, string list) = await FillAsync(cluster, owner);
            string first = Member(0);
            string middle = Member(2500);

            long before = Allocations.OnThisThread();
            await client.ExpectAsync($"""
                ZRANGEBYSCORE {set} 2500 (2501 => [{middle}]
                ZREVRANK {set} {middle} => :2499
                ZCOUNT {set} 10 inf => :4990
                ZPOPMIN {set} => [{first}, 0]
                ZINCRBY {set} 0.5 {middle} => 2500.5
                LRANGE {list} 2500 2500 => [{middle}]
                RPOPLPUSH {list} {list} => {Member(Count - 1)}
                LINDEX {list} 1 => {first}
                """);

            (Allocations.OnThisThread() - before).ShouldBeLessThan(Count * MemberLength / 2);
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [Trait("Tier", "integration")]
    public void Very_long_range_and_pop_replies_contain_every_element(int owner) =>
        ExecutionCluster.Run(_ => { }, async cluster =>
        {
            TestClient client = cluster.Connect();
            (string set, string list) = await FillAsync(cluster, owner);
            string[] members = [.. Enumerable.Range(0, Count).Select(Member)];

            RespReply range = await client.RequestAsync($"ZRANGEBYSCORE {set} -inf inf");
            RespReply popped = await client.RequestAsync($"RPOP {list} 2000");

            range.Items.Select(item => item.Text).ShouldBe(members);
            popped.Items.Select(item => item.Text).Reverse().ShouldBe(members[^2000..]);
            await client.ExpectAsync($"""
                LLEN {list} => :3000
                ZRANGESTORE {set} {set} 1000 inf BYSCORE => :4000
                ZRANDMEMBER {set} -9000000000 => -ERR value is out of range…
                """);
        });

    [Theory]
    [InlineData("ZADD k 1 a 2 b 3 c; ZADD k 1 a; ZINCRBY k 1 a; ZPOPMAX k; ZREM k x", "zadd zincr zpopmax")]
    [InlineData("ZADD k 1 a 2 b; ZREMRANGEBYSCORE k 1 1; ZMPOP 1 k MIN", "zadd zremrangebyscore zpopmin del")]
    [InlineData("ZADD k 1 a; ZUNIONSTORE k 1 k; ZDIFFSTORE k 2 k k; ZRANGESTORE k k 0 1", "zadd zunionstore del")]
    [InlineData("RPUSH k a; RPOPLPUSH k k; LINSERT k AFTER a b; LSET k 0 b", "rpush lpush rpop linsert lset")]
    [InlineData("LPUSH k a b; LREM k 0 x; LTRIM k 0 0; LREM k 0 b", "lpush ltrim lrem del")]
    public void List_and_sorted_set_changes_publish_the_same_events_as_in_Redis(string commands, string events) =>
        RespCluster.Run(3, async cluster =>
        {
            TestClient subscriber = cluster.Connect(1);
            await subscriber.CallAsync("CONFIG SET notify-keyspace-events KA");
            await subscriber.CallAsync("SUBSCRIBE __keyspace@0__:k");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));

            await cluster.Connect().PipelineAsync(commands.Split("; "));

            foreach (string name in events.Split(' ')) (await subscriber.ReadReplyAsync()).Items[2].Text.ShouldBe(name);
            (await subscriber.IsSilentAsync()).ShouldBeTrue();
        });

    private static string Member(int number) => $"{number}".PadRight(MemberLength, '.');

    private static async Task<(string Set, string List)> FillAsync(RespCluster cluster, int owner)
    {
        TestClient client = cluster.Connect(owner);
        string set = cluster.KeyOwnedBy(owner, "set");
        string list = cluster.KeyOwnedBy(owner, "list");
        foreach (int[] numbers in Enumerable.Range(0, Count).Chunk(500))
        {
            await client.CallAsync(["ZADD", set, .. numbers.SelectMany(each => new[] { $"{each}", Member(each) })]);
            await client.CallAsync(["RPUSH", list, .. numbers.Select(Member)]);
        }

        return (set, list);
    }
}
