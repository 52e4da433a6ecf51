using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Execution;

/// <summary>Tests that a large reply reserves as much memory as it uses.</summary>
public sealed class ReplyReservationTests
{
    private const int Length = 500_000;

    [Theory]
    [InlineData("MULTI|GET @0|GET @1|EXEC", 2)]
    [InlineData("MULTI|GET @0|EVAL return(1) 0|GET @1|GET @1|EXEC", 3)]
    [InlineData("MULTI|HSET #1 small 1|HMGET #1 f small a b c|EXEC", 1)]
    [InlineData("HGET #0 f", 1)]
    [InlineData("HGETALL #1", 1)]
    [InlineData("EVAL return(redis.call('hget',KEYS[1],'f')) 1 #1", 1)]
    public void An_unread_reply_reserves_only_its_size(string commands, int values) => RespCluster.Run(
        2,
        async cluster =>
        {
            TestClient stalled = cluster.Connect();
            for (int node = 0; node < 2; node++)
            {
                await stalled.CallAsync("SET", cluster.KeyOwnedBy(node), new byte[Length]);
                await stalled.CallAsync("HSET", cluster.KeyOwnedBy(node, "hash"), "f", new byte[Length]);
                commands = commands
                    .Replace($"@{node}", cluster.KeyOwnedBy(node))
                    .Replace($"#{node}", cluster.KeyOwnedBy(node, "hash"));
            }

            stalled.IsReading = false;
            foreach (string command in commands.Split('|')) stalled.Send(command);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(100));

            MemoryBudget budget = cluster.Servers[0].ValueMemory;
            budget.UsedBytes.ShouldBeInRange(values * Length, (values * Length) + 1000);
            TestClient other = cluster.Connect();
            other.Send("HGET", cluster.KeyOwnedBy(1, "hash"), "f");
            (await other.IsSilentAsync()).ShouldBeFalse();
            stalled.IsReading = true;
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(100));
            budget.UsedBytes.ShouldBe(0);
        });

    [Theory]
    [InlineData("GET @|GET @")]
    [InlineData("GETRANGE @ 0 -1|GETRANGE @ 0 -1")]
    [InlineData("MGET @ @")]
    public void Small_pipelines_take_turns_to_fetch_values_that_do_not_fit(string commands) => RespCluster.Run(
        2,
        async cluster =>
        {
            const int ValueLength = 60_000;
            RespServer server = cluster.Servers[0];
            string[] keys = [.. Enumerable.Range(0, 20).Select(i => cluster.KeyOwnedBy(1, $"key{i}-"))];
            foreach (string key in keys) await cluster.Connect().CallAsync("SET", key, new string('x', ValueLength));
            server.Buffers.Reserve(server.Buffers.MaxBytes);
            cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromMilliseconds(5));

            string[][] replies = await Task.WhenAll(
                keys.Select(key => cluster.Connect().PipelineAsync(commands.Replace("@", key).Split('|'))));

            replies.ShouldAllBe(each => string.Concat(each).Count(character => character == 'x') == 2 * ValueLength);
            server.TransitMemory.Statistics.PeakBytes.ShouldBeInRange(ValueLength, server.TransitMemory.MaxBytes);
            server.TransitMemory.UsedBytes.ShouldBe(0);
        },
        options: new RespOptions { BufferBytes = 1 << 20 });

    [Fact]
    public void Clients_that_stall_together_use_at_most_twice_the_buffer_memory() => RespCluster.Run(
        1,
        async cluster =>
        {
            MemoryBudget buffers = cluster.Servers[0].Buffers;
            TestClient[] clients = [.. Enumerable.Range(0, 100).Select(_ => cluster.Connect())];
            await clients[0].CallAsync("SET", "key", new byte[Length]);

            foreach (TestClient client in clients)
            {
                client.IsReading = false;
                client.Send("GET", "key");
            }

            await Task.Yield(); // Every connection has run once, and those that others have closed run next.
            buffers.UsedBytes.ShouldBeInRange(buffers.MaxBytes, 2 * buffers.MaxBytes);
        },
        options: new RespOptions { BufferBytes = 1 << 20 });

    [Fact]
    public void Transactions_whose_replies_together_exceed_the_memory_all_run_once() => RespCluster.Run(
        2,
        async cluster =>
        {
            List<(string Counter, Task<string[]> Replies)> runs = [];
            for (int i = 0; i < 6; i++)
            {
                TestClient client = cluster.Connect();
                string[] keys = [cluster.KeyOwnedBy(0, $"a{i}-"), cluster.KeyOwnedBy(1, $"b{i}-")];
                foreach (string key in keys) await client.CallAsync("SET", key, new string('x', 200_000));
            }

            cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromMilliseconds(5));
            for (int i = 0; i < 6; i++)
            {
                string[] reads = [$"GET {cluster.KeyOwnedBy(0, $"a{i}-")}", $"GET {cluster.KeyOwnedBy(1, $"b{i}-")}"];
                runs.Add(($"n{i}", cluster.Connect().PipelineAsync(["MULTI", $"INCR n{i}", .. reads, "EXEC"])));
            }

            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(25));
            cluster.Connect().Session.Memory.HasWaiters.ShouldBeTrue();
            foreach ((string counter, Task<string[]> replies) in runs)
            {
                (await replies)[^1].Count(character => character == 'x').ShouldBe(400_000);
                await cluster.Connect().ExpectAsync($"GET {counter} => 1");
            }

            cluster.Servers[0].ValueMemory.UsedBytes.ShouldBe(0);
        },
        options: new RespOptions { BufferBytes = 1 << 20 });
}
