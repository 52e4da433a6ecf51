using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests that a <c>MULTI</c> block sends its messages only if its transaction commits.</summary>
public sealed class TransactionMessageTests
{
    /// <summary>A write that does not fit into a full database.</summary>
    private const string Refused = "SETRANGE k 50000 x";

    private const string Script = "EVAL return(redis.call('publish','news','script')) 0";

    public static MatrixTheoryData<GroupPlacement, string> FailingBlocks => new(
        Enum.GetValues<GroupPlacement>(),
        [
            $"PUBLISH news 1;{Refused};SPUBLISH news 2",
            $"PUBLISH news 1;SELECT 0;{Refused};SPUBLISH news 2",
            $"PUBLISH news 1;PINYON.DELTAG t;SET a 1;{Refused}",
            $"SPUBLISH news 1;HELLO 2;PUBLISH news 2;SCRIPT FLUSH;{Refused}",
            $"SCRIPT FLUSH;{Refused};PUBLISH news 1",
            $"SCRIPT FLUSH;SET a 1;PUBLISH news 1;{Refused};SELECT 1;SPUBLISH news 2",
            $"SCRIPT FLUSH;SELECT 1;SET a 1;PUBLISH news 1;SELECT 0;{Refused};PUBLISH news 2",
            $"PUBLISH news 1;SCRIPT FLUSH;PUBLISH news 2;{Script};{Refused};PUBLISH news 3",
            "PUBLISH news 1;SCRIPT FLUSH;EVAL redis.call('setrange','k',5e4,'x') 0;PUBLISH news 2",
        ]);

    public static MatrixTheoryData<GroupPlacement, string> CommittingBlocks => new(
        Enum.GetValues<GroupPlacement>(),
        [
            "PUBLISH news 1;SCRIPT FLUSH;PUBLISH news 2;SET a 1;PUBLISH news 3",
            "PUBLISH news 1;SCRIPT FLUSH;PUBLISH news 2;HELLO 2;GET a;SELECT 1;PUBLISH news 3",
            "PUBLISH news 1;SCRIPT FLUSH;PUBLISH news 2;EVAL redis.call('publish','news',3) 0",
            "PUBLISH news 1;SCRIPT FLUSH;PUBLISH news 2;PUBLISH news 3",
        ]);

    [Theory]
    [MemberData(nameof(FailingBlocks))]
    public void A_block_whose_writes_are_refused_publishes_nothing(GroupPlacement placement, string block) =>
        Run(placement, async (client, _) =>
        {
            string[] fillers = [.. Enumerable.Range(0, 600).Select(i => $"SETRANGE filler{i} 20000 x")];
            (await client.PipelineAsync(fillers))[^1].ShouldStartWith("-OOM");

            string[] replies = await client.PipelineAsync(["MULTI", .. block.Split(';'), "EXEC"]);

            replies[^1].ShouldContain("OOM");
        });

    [Theory]
    [MemberData(nameof(CommittingBlocks))]
    public void A_split_block_that_commits_publishes_each_message_once_and_in_order(
        GroupPlacement placement, string block) =>
        Run(placement, async (client, subscriber) =>
        {
            string[] replies = await client.PipelineAsync(["MULTI", .. block.Split(';'), "EXEC"]);

            replies[^1].ShouldStartWith("[:1, OK, :1, ");
            for (int i = 1; i <= 3; i++) (await subscriber.ReadAsync()).ShouldBe($"[message, news, {i}]");
        });

    [Theory]
    [InlineData(GroupPlacement.Sharded)]
    [InlineData(GroupPlacement.SingleOwner)]
    public void A_block_whose_watched_key_has_changed_publishes_nothing(GroupPlacement placement) =>
        Run(placement, async (client, _) =>
        {
            string[] replies = await client.PipelineAsync(
                "WATCH a", "SET a 1", "MULTI", "PUBLISH news 1", "SELECT 1", "SET b 1", "PUBLISH news 2", "EXEC");

            replies[^1].ShouldBe("(nil)");
        });

    [Theory]
    [InlineData("PUBLISH news 1;SCRIPT FLUSH", "[:1, OK, -TRYAGAIN")]
    [InlineData("SCRIPT FLUSH", "[OK, -TRYAGAIN")]
    public void A_split_block_whose_owner_is_unreachable_publishes_nothing(string beginning, string expected) =>
        RespCluster.Run(3, async cluster =>
        {
            TestClient subscriber = cluster.Connect(1);
            await subscriber.CallAsync("SUBSCRIBE news");
            string cut = await cluster.CutOffKeyAsync();

            string[] replies = await cluster.Connect()
                .PipelineAsync(["MULTI", .. beginning.Split(';'), $"INCR {cut}", "PUBLISH news 2", "EXEC"]);

            replies[^1].ShouldStartWith(expected);
            (await subscriber.IsSilentAsync()).ShouldBeTrue();
            replies[^1].Split("-TRYAGAIN").Length.ShouldBe(3, "INCR and the last PUBLISH must report the failure");
        });

    [Fact]
    public void A_message_before_the_split_of_a_block_needs_permission() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient subscriber = cluster.Connect();
            await subscriber.PipelineAsync("AUTH reader", "SUBSCRIBE news");

            string[] replies = await cluster.Connect().PipelineAsync(
                "AUTH writer", "MULTI", "AUTH reader", "PUBLISH news 1", "AUTH writer", "SET a 1", "EXEC");

            replies[^1].ShouldStartWith("[OK, -NOPERM");
            replies[^1].ShouldEndWith("OK, OK]");
            (await subscriber.IsSilentAsync()).ShouldBeTrue();
        },
        options: new RespOptions
        {
            Authenticator = new TestTokens().Add("writer", RespPermissions.Write).Add("reader", RespPermissions.Read),
        });

    // Runs a test with a client and a subscriber, and checks that the subscriber receives no further message.
    private static void Run(GroupPlacement placement, Func<TestClient, TestClient, Task> test) => RespCluster.Run(
        2,
        async cluster =>
        {
            TestClient subscriber = cluster.Connect(1);
            await subscriber.PipelineAsync("SUBSCRIBE news", "SSUBSCRIBE news");
            await test(cluster.Connect(), subscriber);
            (await subscriber.IsSilentAsync()).ShouldBeTrue();
        },
        node => node.Configure(options => options.MemoryBytes = 4 << 20).AddGroup("default", group =>
        {
            group.Placement = placement;
            group.EvictionScope = EvictionScope.None;
            group.ReplicaCount = 0;
        }));
}
