using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Connections;

/// <summary>Tests the order of replies and push messages, and how a connection ends.</summary>
public sealed class ConnectionTests
{
    [Fact]
    public void Pipeline_WithErrorsAndInlineCommands_IsAnsweredInOrderWithOneReadAndOneWrite() =>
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
    public void Client_ThatEndsItsInput_StillGetsItsReplies() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        client.SendRaw("PING\r\n*1\r\n$4\r\nPI");
        client.Transport.EndClient(isGone: false);

        (await client.ReadAsync()).ShouldBe("PONG");

        await client.WaitForCloseAsync();
        cluster.Servers[0].Sessions.ShouldBeEmpty();
    });

    [Fact]
    public void Push_FromOutside_ArrivesBeforeLaterReplies() => RespCluster.Run(1, async cluster =>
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
    public void ReplyMode_SkipAndOff_DropReplies() => RespCluster.Run(1, async cluster =>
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
    public void Close_FromOutside_DisposesTheFeaturesAndCancelsTheToken() => RespCluster.Run(1, async cluster =>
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
    public void Stop_WithAnUnsentReply_DeliversItAndRefusesNewClients() => RespCluster.Run(1, async cluster =>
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
