using Pinyon.Resp.Tests.Execution;
using Pinyon.Transactions;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests transactions in which both <c>PUBLISH</c> and a script publish messages.</summary>
public sealed class PublicationOrderTests
{
    private const string Script = "EVAL return(redis.call('publish','news','script')) 0";

    public static TheoryData<GroupPlacement> Placements => [GroupPlacement.Sharded, GroupPlacement.SingleOwner];

    public static TheoryData<GroupPlacement, string> Beginnings => new MatrixTheoryData<GroupPlacement, string>(
        Enum.GetValues<GroupPlacement>(),
        [
            "PUBLISH news first",
            "PUBLISH news first;FLUSHDB",
            "PUBLISH news first;EVAL_RO return(1) 0",
            "SET k 1;PUBLISH news first;DBSIZE",
            "SET k 1;PUBLISH news first;SELECT 1",
        ]);

    [Theory]
    [MemberData(nameof(Beginnings))]
    public void Messages_arrive_in_the_order_of_their_commands(GroupPlacement placement, string beginning) =>
        Run(placement, async (client, subscriber) =>
        {
            string[] replies =
                await client.PipelineAsync(["MULTI", .. beginning.Split(';'), Script, "PUBLISH news last", "EXEC"]);

            replies[^1].ShouldEndWith(":1, :1]");
            (await subscriber.ReadAsync()).ShouldEndWith("first]");
            (await subscriber.ReadAsync()).ShouldEndWith("script]");
            (await subscriber.ReadAsync()).ShouldEndWith("last]");
        });

    [Theory]
    [InlineData("EVAL_RO return(7) 0")]
    [InlineData("FLUSHDB;EVAL return(7) 0")]
    public void A_large_message_is_published_if_no_script_can_overtake_it(string ending) =>
        Run(GroupPlacement.Sharded, async (client, _) =>
        {
            await client.CallAsync("MULTI");
            await client.CallAsync("PUBLISH", "other", new string('x', DeferredEffects.MaxBytes));

            string reply = (await client.PipelineAsync([.. ending.Split(';'), "EXEC"]))[^1];

            reply.ShouldStartWith("[:0, ");
            reply.ShouldEndWith(":7]");
        });

    [Theory]
    [MemberData(nameof(Placements))]
    public void A_transaction_whose_watched_key_has_changed_publishes_nothing(GroupPlacement placement) =>
        Run(placement, async (client, _) =>
        {
            string[] replies =
                await client.PipelineAsync("WATCH k", "SET k 1", "MULTI", "PUBLISH news first", Script, "EXEC");

            replies[^1].ShouldBe("(nil)");
        });

    [Theory]
    [MemberData(nameof(Placements))]
    public void A_transaction_with_too_large_a_message_before_its_script_applies_nothing(GroupPlacement placement) =>
        Run(placement, async (client, _) =>
        {
            await client.PipelineAsync("MULTI", "SET k 1");
            await client.CallAsync("PUBLISH", "news", new string('x', DeferredEffects.MaxBytes));

            (await client.PipelineAsync(Script, "EXEC"))[^1].ShouldContain("Nothing was written");
            await client.ExpectAsync("DBSIZE => :0");
        });

    [Theory]
    [InlineData("PUBLISH news first;SELECT 0")]
    [InlineData("SELECT 0")]
    public void A_transaction_that_fails_after_SELECT_publishes_nothing(string beginning) =>
        Run(GroupPlacement.Sharded, async (client, _) =>
        {
            string[] replies = await client.PipelineAsync(
                ["MULTI", .. beginning.Split(';'), "EVAL redis.call('flushdb') 0", "PUBLISH news last", "EXEC"]);

            replies[^1].ShouldStartWith("-");
        });

    // Runs a test with a client and a subscriber, and checks that the subscriber receives no further message.
    private static void Run(GroupPlacement placement, Func<TestClient, TestClient, Task> test) => ExecutionCluster.Run(
        group => group.Placement = placement,
        async cluster =>
        {
            TestClient subscriber = cluster.Connect(1);
            await subscriber.CallAsync("SUBSCRIBE news");
            await test(cluster.Connect(), subscriber);
            (await subscriber.IsSilentAsync()).ShouldBeTrue();
        });
}
