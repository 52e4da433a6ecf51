using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Messaging;

[Collection(typeof(RunsAlone))]
public sealed class PubSubTests
{
    [Fact]
    public void PUBLISH_reaches_and_counts_the_subscribers_on_all_nodes() => RespCluster.Run(3, async cluster =>
    {
        TestClient publisher = cluster.Connect(0);
        TestClient local = cluster.Connect(0);
        TestClient pattern = cluster.Connect(1);
        TestClient shard = cluster.Connect(2);
        await pattern.CallAsync("HELLO 3");
        (await local.CallAsync("SUBSCRIBE news")).ShouldBe("[subscribe, news, :1]");
        (await pattern.CallAsync("PSUBSCRIBE n*")).ShouldBe(">[psubscribe, n*, :1]");
        (await shard.CallAsync("SSUBSCRIBE news")).ShouldBe("[ssubscribe, news, :1]");

        (await publisher.PipelineAsync("PUBLISH news a", "SPUBLISH news b")).ShouldBe([":2", ":1"]);

        (await local.ReadAsync()).ShouldBe("[message, news, a]");
        (await pattern.ReadAsync()).ShouldBe(">[pmessage, n*, news, a]");
        (await shard.ReadAsync()).ShouldBe("[smessage, news, b]");
        (await local.CallAsync("UNSUBSCRIBE")).ShouldBe("[unsubscribe, news, :0]");
        (await local.CallAsync("UNSUBSCRIBE")).ShouldBe("[unsubscribe, (nil), :0]");
        (await pattern.CallAsync("RESET")).ShouldBe("RESET");
        (await local.CallAsync("PUBLISH news c")).ShouldBe(":0");
    });

    [Fact]
    public void An_empty_channel_name_matches_only_the_empty_pattern() => RespCluster.Run(2, async cluster =>
    {
        await cluster.Connect(1).ExpectAsync("""
            SSUBSCRIBE "" => [ssubscribe, , :1]
            SSUBSCRIBE a => [ssubscribe, a, :2]
            PSUBSCRIBE * => [psubscribe, *, :1]
            PSUBSCRIBE "" => [psubscribe, , :2]
            """);
        TestClient client = cluster.Connect(0);

        await client.ExpectAsync("""
            PUBLISH "" hello => :1
            PUBSUB NUMPAT => :2
            PUBSUB SHARDCHANNELS * => [a]
            """);
        (await client.RequestAsync("PUBSUB", "SHARDCHANNELS", "")).Items.ShouldHaveSingleItem().Text.ShouldBeEmpty();
        (await client.RequestAsync("PUBSUB SHARDCHANNELS")).Items.Count.ShouldBe(2);
    });

    [Theory]
    [InlineData("SUBSCRIBE", "UNSUBSCRIBE")]
    [InlineData("PSUBSCRIBE", "PUNSUBSCRIBE")]
    public void Unsubscribing_without_arguments_ends_all_subscriptions(string subscribe, string unsubscribe) =>
        RespCluster.Run(2, async cluster =>
        {
            TestClient subscriber = cluster.Connect(1);
            await subscriber.PipelineAsync($"{subscribe} a", $"{subscribe} b");

            (await subscriber.CallAsync(unsubscribe)).ShouldEndWith(":1]");
            (await subscriber.ReadAsync()).ShouldEndWith(":0]");

            (await cluster.Connect(0).PipelineAsync("PUBLISH a 1", "PUBLISH b 1")).ShouldBe([":0", ":0"]);
        });

    [Fact]
    public void Pipelined_PUBLISH_commands_are_batched_and_stay_in_order() => RespCluster.Run(2, async cluster =>
    {
        TestClient subscriber = cluster.Connect(1);
        await subscriber.CallAsync("SUBSCRIBE news");
        long callsBefore = cluster.Servers[0].Node.Statistics.PeerCalls;

        string[] replies = await cluster.Connect(0)
            .PipelineAsync([.. Enumerable.Range(0, 500).Select(i => $"PUBLISH news {i}")]);

        replies.ShouldAllBe(reply => reply == ":1");
        (cluster.Servers[0].Node.Statistics.PeerCalls - callsBefore).ShouldBeLessThan(25);
        for (int i = 0; i < 500; i++) (await subscriber.ReadAsync()).ShouldBe($"[message, news, {i}]");
    });

    [Fact]
    public void PUBLISH_counts_only_reachable_subscribers_while_a_node_is_down() => RespCluster.Run(3, async cluster =>
    {
        await cluster.Connect(1).CallAsync("SUBSCRIBE news");
        await cluster.Connect(2).CallAsync("SUBSCRIBE news");
        cluster.Virtual.Freeze(cluster.Virtual.Nodes[2]);

        (await cluster.Connect(0).CallAsync("PUBLISH news a")).ShouldBe(":1");
        (await cluster.Connect(0).CallAsync("PUBSUB NUMSUB news")).ShouldBe("[news, :1]");
    });

    [Fact]
    public void PUBLISH_accepts_messages_up_to_the_size_limit_and_no_larger() => RespCluster.Run(2, async cluster =>
    {
        TestClient publisher = cluster.Connect(0);
        TestClient subscriber = cluster.Connect(1);
        await subscriber.CallAsync("SUBSCRIBE news");

        (await publisher.CallAsync("PUBLISH", "news", new byte[PubSubService.MaxPayloadBytes + 1]))
            .ShouldStartWith("-ERR a message must not be larger");
        (await publisher.CallAsync("PUBLISH", new byte[PubSubService.MaxChannelLength + 1], "a"))
            .ShouldStartWith("-ERR a channel's name");
        (await publisher.CallAsync("PUBLISH", "news", new byte[PubSubService.MaxPayloadBytes])).ShouldBe(":1");

        (await subscriber.ReadReplyAsync()).Items[2].Bytes.Length.ShouldBe(PubSubService.MaxPayloadBytes);
    });

    [Fact]
    public void Publishing_to_many_subscribers_copies_the_message_only_within_the_budget() => RespCluster.Run(
        1,
        async cluster =>
        {
            for (int i = 0; i < 50; i++) await cluster.Connect().CallAsync("SUBSCRIBE news");
            var message = new ChannelMessage(SubscriptionKind.Channel, "default", new("news"), new byte[2 << 20]);
            long allocatedBefore = Allocations.OnThisThread();

            ((PubSubService)cluster.Servers[0].Node.Api.Channels).Subscriptions.Deliver(message).ShouldBeInRange(1, 10);

            (Allocations.OnThisThread() - allocatedBefore).ShouldBeLessThan(50 << 20);
        },
        options: new RespOptions { BufferBytes = 8 << 20 });

    [Fact]
    public void PUBSUB_reports_the_subscriptions_of_the_whole_cluster() => RespCluster.Run(3, async cluster =>
    {
        await cluster.Connect(1).PipelineAsync("SUBSCRIBE news", "PSUBSCRIBE a*", "PSUBSCRIBE b*");
        await cluster.Connect(2).PipelineAsync("SUBSCRIBE news", "SUBSCRIBE sport", "PSUBSCRIBE a*");

        string[] replies = await cluster.Connect(0)
            .PipelineAsync("PUBSUB CHANNELS n*", "PUBSUB NUMSUB news sport other", "PUBSUB NUMPAT");

        replies.ShouldBe(["[news]", "[news, :2, sport, :1, other, :0]", ":2"]);
    });

    [Fact]
    public void PUBSUB_NUMSUB_with_too_many_channels_fails() => RespCluster.Run(1, async cluster =>
    {
        string names = string.Join(' ', Enumerable.Range(0, SubscriptionCollector.MaxCountedChannels + 1));

        (await cluster.Connect().CallAsync($"PUBSUB NUMSUB {names}")).ShouldStartWith("-ERR one call can count");
    });

    [Fact]
    public void Subscriptions_over_the_limit_fail_until_a_subscriber_disconnects() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient greedy = cluster.Connect();
            TestClient other = cluster.Connect();
            string[] patterns = await greedy.PipelineAsync(Repeat("PSUBSCRIBE", count: 200));
            string[] channels = await greedy.PipelineAsync(Repeat("SUBSCRIBE", count: 1000));

            patterns[^1].ShouldStartWith("-ERR the patterns on this node");
            channels[^1].ShouldStartWith("-OOM");
            (await other.CallAsync(Repeat("SUBSCRIBE", count: 1)[0])).ShouldStartWith("-OOM");
            await greedy.CallAsync("QUIT");
            await greedy.WaitForCloseAsync();
            (await other.CallAsync(Repeat("SUBSCRIBE", count: 1)[0])).ShouldStartWith("[subscribe");

            static string[] Repeat(string command, int count) =>
                [.. Enumerable.Range(0, count).Select(i => $"{command} {i:D500}")];
        },
        options: new RespOptions { BufferBytes = 1 << 20 });

    [Fact]
    public void A_token_limited_to_one_group_receives_no_messages_from_other_groups() => RespCluster.Run(
        2,
        async cluster =>
        {
            TestClient admin = cluster.Connect(0);
            TestClient limited = cluster.Connect(1);
            await admin.CallAsync("AUTH all");
            await limited.PipelineAsync("AUTH limited", "HELLO 3", "PSUBSCRIBE *");

            await cluster.Servers[0].Node.Api.Channels.PublishAsync("internal", new byte[1], CancellationToken.None);
            (await admin.PipelineAsync("SELECT 1", "PUBLISH c secret", "SELECT 0", "PUBLISH c open"))
                .ShouldBe(["OK", ":0", "OK", ":1"]);

            (await limited.ReadAsync()).ShouldBe(">[pmessage, *, c, open]");
            (await limited.CallAsync("PUBLISH __keyevent@1__:del k")).ShouldStartWith("-NOPERM");
            (await limited.CallAsync("PUBSUB CHANNELS")).ShouldStartWith("-NOPERM");
        },
        options: new RespOptions
        {
            Authenticator = new TestTokens()
                .Add("all", RespPermissions.Read | RespPermissions.Write)
                .Add("limited", RespPermissions.Read | RespPermissions.Write, "default"),
        });
}
