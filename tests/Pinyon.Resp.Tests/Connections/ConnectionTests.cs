using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Connections;

/// <summary>Tests the order of replies and push messages, and how a connection ends.</summary>
public sealed class ConnectionTests
{
    [Fact]
    public void A_mixed_pipeline_is_answered_in_order_with_one_socket_read_and_write() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            client.SendRaw("\r\nECHO \"a b\"\r\n");

            string[] replies = await client.PipelineAsync("ECHO", "PING");

            replies.ShouldBe(["a b", "-ERR wrong number of arguments for 'echo' command"]);
            (await client.ReadAsync()).ShouldBe("PONG");
            (client.Transport.ReceiveCalls, client.Transport.SendCalls).ShouldBe((1, 1));
            RespStatistics statistics = cluster.Servers[0].Statistics;
            (statistics.ConnectedClients, statistics.Commands, statistics.ErrorReplies).ShouldBe((1, 2L, 1L));
        });

    [Fact]
    public void A_client_that_half_closes_the_connection_still_gets_its_replies() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        client.SendRaw("PING\r\n*1\r\n$4\r\nPI");
        client.Transport.EndClient(isGone: false);

        (await client.ReadAsync()).ShouldBe("PONG");

        await client.WaitForCloseAsync();
        cluster.Servers[0].Sessions.ShouldBeEmpty();
    });

    [Fact]
    public void A_push_message_arrives_before_the_replies_to_later_commands() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();

        client.Session.TryPush("+first\r\n"u8).ShouldBeTrue();
        (await client.ReadAsync()).ShouldBe("first");
        client.Send("PING");
        client.Session.TryPush("+second\r\n"u8).ShouldBeTrue();

        (await client.ReadAsync()).ShouldBe("second");
        (await client.ReadAsync()).ShouldBe("PONG");
    });

    [Fact]
    public void The_reply_modes_SKIP_and_OFF_suppress_replies() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        client.Session.ReplyMode = ReplyMode.Skip;
        client.Send("ECHO skipped");
        (await client.CallAsync("ECHO kept")).ShouldBe("kept");

        client.Session.ReplyMode = ReplyMode.Off;
        client.Send("PING");
        client.Send("NOSUCHCOMMAND");

        (await client.CallAsync("RESET")).ShouldBe("RESET");
    });

    [Fact]
    public void Closing_a_session_disposes_its_features_and_signals_cancellation() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            MemoryStream feature = client.Session.Features.GetOrAdd<MemoryStream>();

            client.Session.Close();

            cluster.Servers[0].FindSession(client.Session.Id).ShouldBeNull();
            await client.WaitForCloseAsync();
            feature.CanRead.ShouldBeFalse();
            client.Session.Closed.IsCancellationRequested.ShouldBeTrue();
            client.Session.TryPush("+late\r\n"u8).ShouldBeFalse();
        });

    [Fact]
    public void A_stopping_server_delivers_pending_replies_and_refuses_new_clients() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient idle = cluster.Connect();
            TestClient busy = cluster.Connect();
            busy.IsReading = false;
            busy.Send("ECHO", new byte[1 << 20]);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

            Task stopped = cluster.Servers[0].StopAsync(CancellationToken.None);

            await idle.WaitForCloseAsync();
            cluster.Connect().IsClosed.ShouldBeTrue();
            stopped.IsCompleted.ShouldBeFalse();
            busy.IsReading = true;
            (await busy.ReadReplyAsync()).Bytes.Length.ShouldBe(1 << 20);
            await stopped;
        });
}
