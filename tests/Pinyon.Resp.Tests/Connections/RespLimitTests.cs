using Pinyon.Configuration;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Connections;

/// <summary>Tests the limits of connections, with the buffer sizes of a server in a 128 MB container.</summary>
public sealed class RespLimitTests
{
    private const int Megabyte = 1 << 20;

    private static readonly RespOptions Small = new() { BufferBytes = 6 * Megabyte, MaxCommandBytes = 6 * Megabyte };

    private static TestTokens Tokens => new TestTokens().Add("secret", RespPermissions.Read);

    [Fact]
    public void Connections_over_the_limit_are_refused_until_one_closes() => RespCluster.Run(1, async cluster =>
    {
        TestClient first = cluster.Connect();

        (await cluster.Connect().ReadAsync()).ShouldBe("-ERR max number of clients reached");
        first.Dispose();
        await first.WaitForCloseAsync();

        (await cluster.Connect().CallAsync("PING")).ShouldBe("PONG");
        cluster.Servers[0].Statistics.ConnectionsRejected.ShouldBe(1);
    }, options: Small with { MaxConnections = 1 });

    [Fact]
    public void Unauthenticated_clients_are_limited_and_cannot_lock_others_out() => RespCluster.Run(1, async cluster =>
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
    public void Malformed_or_oversized_input_gets_an_error_and_a_closed_connection(string input, string error) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();

            client.SendRaw($"ECHO before\r\n{input}");

            (await client.ReadAsync()).ShouldBe("before");
            (await client.ReadAsync()).ShouldEndWith(error);
            await Assert.ThrowsAsync<IOException>(client.ReadAsync);
        }, options: Small);

    [Fact]
    public void A_stalled_sender_holds_memory_only_for_the_bytes_sent_and_times_out() =>
        RespCluster.Run(1, async cluster =>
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
    public void Large_commands_that_together_exceed_the_buffer_budget_all_complete() =>
        RespCluster.Run(1, async cluster =>
        {
            byte[] command = TestClient.Encode("PING", "x", new byte[5 * Megabyte]);
            TestClient[] clients = [.. Enumerable.Range(0, 6).Select(_ => cluster.Connect())];

            foreach (TestClient client in clients) client.SendRaw(command);

            foreach (TestClient client in clients) (await client.ReadAsync()).ShouldStartWith("-ERR wrong number");
            cluster.Servers[0].Uptime.ShouldBeLessThan(TimeSpan.FromSeconds(1));
            cluster.Servers[0].Buffers.UsedBytes.ShouldBe(0);
        }, options: Small);

    [Fact]
    public void A_large_command_and_reply_are_served_when_shared_memory_is_exhausted() => RespCluster.Run(
        nodes: 1,
        async cluster =>
        {
            cluster.Servers[0].KeyMemory.Reserve(100 * Megabyte);

            (await cluster.Connect().RequestAsync("ECHO", new byte[5 * Megabyte])).Bytes.Length.ShouldBe(5 * Megabyte);
        },
        node => node.Configure(options => options.MemoryPlan = MemoryPlan.ForServer(128 * Megabyte, 17 * Megabyte)),
        options: Small);

    [Fact]
    public void A_slow_sender_is_disconnected_when_another_command_needs_its_memory() =>
        RespCluster.Run(1, async cluster =>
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
    public void A_long_pipeline_is_fully_received_before_the_client_reads_any_reply() =>
        RespCluster.Run(1, async cluster =>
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
    public void A_client_that_never_reads_uses_bounded_memory_and_is_disconnected() =>
        RespCluster.Run(1, async cluster =>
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
            cluster.Log.Texts.ShouldHaveSingleItem().ShouldEndWith("it stopped reading its replies.");
        }, options: Small);

    [Fact]
    public void A_client_that_never_reads_large_replies_leaves_memory_for_others() =>
        RespCluster.Run(1, async cluster =>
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
    public void An_inline_command_with_too_many_arguments_gets_a_protocol_error() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();

        client.SendRaw($"DEL{string.Concat(Enumerable.Repeat(" a", 30_000))}\r\n");

        (await client.ReadAsync()).ShouldBe("-ERR Protocol error: too big inline request");
    }, options: Small);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Slow_readers_over_the_buffer_budget_are_disconnected_oldest_first(int owner) =>
        RespCluster.Run(2, async cluster =>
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
    public void A_message_to_many_subscribers_uses_at_most_twice_the_buffer_budget() =>
        RespCluster.Run(1, async cluster =>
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
    public void A_waiting_command_does_not_hold_the_buffer_of_an_earlier_large_reply() =>
        RespCluster.Run(2, async cluster =>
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
    public void An_asynchronous_reply_over_the_buffer_budget_becomes_an_OOM_error() =>
        RespCluster.Run(1, async cluster =>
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
    public void A_subscriber_that_does_not_read_is_disconnected_at_its_output_limit() =>
        RespCluster.Run(1, async cluster =>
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
