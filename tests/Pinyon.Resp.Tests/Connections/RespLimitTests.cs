using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Connections;

/// <summary>Tests the limits of connections, with the buffer sizes of a server in a 128 MB container.</summary>
public sealed class RespLimitTests
{
    private const int Megabyte = 1 << 20;

    private static readonly RespOptions Small = new() { BufferBytes = 6 * Megabyte, MaxCommandBytes = 6 * Megabyte };

    private static TestTokens Tokens => new TestTokens().Add("secret", RespPermissions.Read);

    [Fact]
    public void Connections_BeyondTheLimit_AreRefusedUntilOneCloses() => RespCluster.Run(1, async cluster =>
    {
        TestClient first = cluster.Connect();

        (await cluster.Connect().ReadAsync()).ShouldBe("-ERR max number of clients reached");
        first.Dispose();
        await first.WaitForCloseAsync();

        (await cluster.Connect().CallAsync("PING")).ShouldBe("PONG");
        cluster.Servers[0].Statistics.ConnectionsRejected.ShouldBe(1);
    }, options: Small with { MaxConnections = 1 });

    [Fact]
    public void Clients_WithoutAToken_AreLimitedAndLockNobodyOut() => RespCluster.Run(1, async cluster =>
    {
        TestClient silent = cluster.Connect();
        TestClient large = cluster.Connect();
        TestClient valid = cluster.Connect();
        (await valid.CallAsync("AUTH secret")).ShouldBe("OK");
        silent.IsClosed.ShouldBeTrue();

        large.SendRaw("*2\r\n$4\r\nECHO\r\n$20000\r\n");
        (await large.ReadAsync()).ShouldBe("-ERR Protocol error: unauthenticated bulk length");

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(5));
        (await cluster.Connect().ReadAsync()).ShouldEndWith("it did not authenticate in time");
        (await valid.CallAsync("PING")).ShouldBe("PONG");
    }, options: Small with { MaxConnections = 2, Authenticator = Tokens });

    [Theory]
    [InlineData("*2\r\n$4\r\nECHO\r\n$536870912\r\n", "a command may have at most 6291456 bytes")]
    [InlineData("*2000000000\r\n", "a command may have at most 98304 arguments")]
    [InlineData("*1\r\n*1\r\n*1\r\n*1\r\n", "expected '$', got '*'")]
    [InlineData("*2\r\n$4\r\nECHO\r\n$1\r\nlonger\r\n", "does not have its announced length")]
    [InlineData("POST / HTTP/1.1\r\nHost: x\r\n\r\nPING\r\n", "to the --http port")]
    [InlineData("GET / HTTP/1.1\r\n\r\nPING\r\n", "to the --http port")]
    [InlineData("Host: x\r\nPING\r\n", "to the --http port")]
    public void Input_MalformedOrTooLarge_GetsAnErrorAndIsClosed(string input, string error) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();

            client.SendRaw($"ECHO before\r\n{input}");

            (await client.ReadAsync()).ShouldBe("before");
            (await client.ReadAsync()).ShouldEndWith(error);
            await Assert.ThrowsAsync<IOException>(client.ReadAsync);
        }, options: Small);

    [Fact]
    public void Sender_ThatStalls_HoldsOnlyWhatItSentAndTimesOut() => RespCluster.Run(1, async cluster =>
    {
        TestClient idle = cluster.Connect();
        TestClient client = cluster.Connect();
        client.SendRaw("*2\r\n$4\r\nECHO\r\n$6000000\r\n");
        client.SendRaw(new byte[100_000]);

        (await client.IsSilentAsync(TimeSpan.FromSeconds(25))).ShouldBeTrue();

        cluster.Servers[0].Buffers.UsedBytes.ShouldBeInRange(100_000, 200_000);
        (await client.ReadAsync()).ShouldEndWith("it stopped sending in the middle of a command");
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMinutes(2));
        cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
        (await idle.CallAsync("PING")).ShouldBe("PONG");
    }, options: Small);

    [Fact]
    public void LargeCommands_ThatTogetherExceedTheBudget_TakeTurns() => RespCluster.Run(1, async cluster =>
    {
        byte[] command = TestClient.Encode("PING", "x", new byte[5 * Megabyte]);
        TestClient[] clients = [.. Enumerable.Range(0, 6).Select(_ => cluster.Connect())];

        foreach (TestClient client in clients) client.SendRaw(command);

        foreach (TestClient client in clients) (await client.ReadAsync()).ShouldStartWith("-ERR wrong number");
        cluster.Servers[0].Uptime.ShouldBeLessThan(TimeSpan.FromSeconds(1));
        cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
    }, options: Small);

    [Fact]
    public void LargeCommandAndReply_WhileNothingCanBeBorrowed_AreServed() => RespCluster.Run(
        nodes: 1,
        async cluster =>
        {
            cluster.Servers[0].KeyMemory.Reserve(100 * Megabyte);

            (await cluster.Connect().RequestAsync("ECHO", new byte[5 * Megabyte])).Bytes.Length.ShouldBe(5 * Megabyte);
        },
        node => node.Configure(options => options.MemoryPlan = MemoryPlan.ForServer(128 * Megabyte, 17 * Megabyte)),
        options: Small);

    [Fact]
    public void SlowSenders_ThatHoldTheBudget_LoseItToAWaitingCommand() => RespCluster.Run(1, async cluster =>
    {
        byte[] command = TestClient.Encode("PING", "x", new byte[5 * Megabyte]);
        TestClient[] slow = [cluster.Connect(), cluster.Connect()];
        foreach (TestClient client in slow) client.SendRaw(command.AsSpan(..^100));
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
        (await cluster.Connect().CallAsync("PING")).ShouldBe("PONG");
        TestClient waiting = cluster.Connect();

        waiting.SendRaw(command);

        (await waiting.ReadAsync()).ShouldStartWith("-ERR wrong number");
        cluster.Servers[0].Uptime.ShouldBeLessThan(TimeSpan.FromSeconds(10));
        (await slow[0].ReadAsync()).ShouldEndWith("other clients needed its buffer memory");
    }, options: Small);

    [Fact]
    public void Pipeline_ThatIsWrittenBeforeAnyReplyIsRead_IsReceivedCompletely() => RespCluster.Run(1, async cluster =>
    {
        const int Count = 400_000;
        TestClient client = cluster.Connect();
        client.IsReading = false;
        byte[] ping = TestClient.Encode("PING");

        for (int i = 0; i < Count; i++) client.SendRaw(ping);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

        client.Transport.ToServer.Length.ShouldBe(0);
        client.IsReading = true;
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
        client.Transport.ToClient.Length.ShouldBe(Count * "+PONG\r\n".Length);
        cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
    }, options: Small);

    [Fact]
    public void Pipeline_WhoseRepliesAreNeverRead_IsBoundedAndClosed() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        client.IsReading = false;
        byte[] echo = TestClient.Encode("ECHO", new byte[20]);

        for (int i = 0; i < 1_000_000; i++) client.SendRaw(echo);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

        (client.Session.InputBytes + client.Session.OutputBytes).ShouldBeInRange(Megabyte, 13 * Megabyte);
        (await cluster.Connect().CallAsync("PING")).ShouldBe("PONG");
        await client.WaitForCloseAsync();
        cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
        cluster.Log.Messages.ShouldHaveSingleItem().ShouldEndWith("it stopped reading its replies.");
    }, options: Small);

    [Fact]
    public void Pipeline_WhoseLargeRepliesAreNeverRead_LeavesMemoryForOthers() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        await client.CallAsync("SET", "key", new byte[60_000]);
        client.IsReading = false;
        byte[] get = TestClient.Encode("GET key");

        for (int i = 0; i < 1_000_000; i++) client.SendRaw(get);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

        client.Session.InputBytes.ShouldBeInRange((int)Small.BufferBytes / 4, 2 * Megabyte);
    }, options: Small);

    [Fact]
    public void InlineCommand_WithTooManyWords_GetsAnError() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();

        client.SendRaw($"DEL{string.Concat(Enumerable.Repeat(" a", 30_000))}\r\n");

        (await client.ReadAsync()).ShouldBe("-ERR Protocol error: too big inline request");
    }, options: Small);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Readers_ThatOverdrawTheBudget_AreClosedOldestFirst(int owner) => RespCluster.Run(2, async cluster =>
    {
        string key = cluster.KeyOwnedBy(owner);
        await cluster.Connect().CallAsync("SET", key, new byte[60_000]);
        TestClient[] clients = [.. Enumerable.Range(0, 190).Select(_ => cluster.Connect())];

        foreach (TestClient client in clients)
        {
            client.IsReading = false;
            for (int i = 0; i < 3; i++) client.Send("GET", key);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(10));
        }

        clients[0].IsClosed.ShouldBeTrue();
        cluster.Servers[0].IsOverdrawn.ShouldBeFalse();
        clients[^1].IsReading = true;
        for (int i = 0; i < 3; i++) (await clients[^1].ReadReplyAsync()).Bytes.Length.ShouldBe(60_000);
    }, options: Small);

    [Fact]
    public void Messages_ForManySubscribersAtOnce_UseAtMostTwiceTheBudget() => RespCluster.Run(1, async cluster =>
    {
        TestClient reader = cluster.Connect();
        await reader.CallAsync("SET", "key", new byte[60_000]);
        TestClient[] subscribers = [.. Enumerable.Range(0, 190).Select(_ => cluster.Connect())];
        var message = new byte[100_000];

        reader.Send("GET key");
        foreach (TestClient subscriber in subscribers) subscriber.Session.TryPush(new PushMessage(message));

        cluster.Servers[0].Buffers.UsedBytes.ShouldBeLessThanOrEqualTo(2 * Small.BufferBytes);
        (await reader.ReadReplyAsync()).Bytes.Length.ShouldBe(60_000);
    }, options: Small);

    [Fact]
    public void Command_ThatWaitsAfterALargeReply_DoesNotHoldItsBuffer() => RespCluster.Run(2, async cluster =>
    {
        TestClient client = cluster.Connect();
        string local = cluster.KeyOwnedBy(0);
        await client.CallAsync("SET", local, new byte[60_000]);
        cluster.Virtual.Freeze(cluster.Virtual.Nodes[1]);

        client.Send("GET", local);
        client.Send("GET", cluster.KeyOwnedBy(1));

        await client.ReadReplyAsync();
        (await client.IsSilentAsync()).ShouldBeTrue();
        cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
    }, options: Small);

    [Fact]
    public void Reply_OfAWaitingCommandBeyondTheBudget_BecomesAnError() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        object[] channels = [.. Enumerable.Repeat(new string('c', 4_000), 100)];
        object[] count = ["PUBSUB", "NUMSUB", .. channels];
        (await client.RequestAsync(count)).Items.Count.ShouldBe(200);

        // The command can still use the budget's spare, but its reply cannot.
        cluster.Servers[0].Buffers.Reserve(Small.BufferBytes);

        (await client.CallAsync(count)).ShouldStartWith("-OOM the reply does not fit");
        (await client.CallAsync("PING")).ShouldBe("PONG");
    }, options: Small);

    [Fact]
    public void Subscriber_ThatDoesNotRead_IsClosedAtItsLimit() => RespCluster.Run(1, async cluster =>
    {
        TestClient slow = cluster.Connect();
        TestClient fast = cluster.Connect();
        slow.IsReading = false;
        byte[] message = TestClient.Encode("message", new byte[100_000]);
        int accepted = 0;

        for (int i = 0; i < 50; i++)
        {
            if (slow.Session.TryPush(message)) accepted++;
            fast.Session.TryPush(message).ShouldBeTrue();
            await fast.ReadReplyAsync();
        }

        accepted.ShouldBeInRange(15, 17);
        slow.IsClosed.ShouldBeTrue();
        cluster.Servers[0].Statistics.LimitDisconnections.ShouldBe(1);
        cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
    }, options: Small);
}
