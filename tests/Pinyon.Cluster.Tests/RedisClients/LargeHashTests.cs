using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>A hash with 150 MB of fields and values, in a group with one replica.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
[Trait("Program", "native")]
public sealed class LargeHashTests(ITestOutputHelper output) : IDisposable
{
    private const int Fields = 300_000;
    private const int ValueLength = 500;
    private const int FieldsPerCommand = 100;

    private readonly string _dumpFile = Path.GetTempFileName();

    public void Dispose() => File.Delete(_dumpFile);

    [Fact(Timeout = 300_000)]
    public async Task A_150_MB_hash_survives_restarts_and_a_rename_and_a_dump()
    {
        TimeProvider time = TimeProvider.System;
        long testStart = time.GetTimestamp();
        await using var cluster = new RedisCluster(3)
        {
            Memory = "1536MB",
            ReplicatedOptions = "replicas=1;hash-tags=on",
        };
        await cluster.StartNodeAsync(0);
        await Task.WhenAll(cluster.StartNodeAsync(1), cluster.StartNodeAsync(2));
        await cluster.SettleAsync(0, 1, 2);
        await UseAsync(0, "filled", async database =>
        {
            TimeSpan slowest = default;
            foreach (int[] fields in Enumerable.Range(0, Fields).Chunk(FieldsPerCommand))
            {
                HashEntry[] entries = [.. fields.Select(field => new HashEntry(field, ValueOf(field)))];
                long start = time.GetTimestamp();
                await database.HashSetAsync("{h}old", entries);
                TimeSpan duration = time.GetElapsedTime(start);
                if (duration > slowest) slowest = duration;
            }

            output.WriteLine($"The slowest write took {slowest.TotalMilliseconds:F0} ms.");
        });

        // One of the nodes is the owner, and one is the replica.
        for (int node = 2; node >= 0; node--)
        {
            await cluster.Processes.ReplicatedAsync();
            await cluster.KillNodeAsync(node);
            await UseAsync((node + 1) % 3, $"counted without node {node}", async database =>
                (await database.HashLengthAsync("{h}old")).ShouldBe(Fields));
            await cluster.StartNodeAsync(node, joins: (node + 1) % 3);
            await cluster.SettleAsync(0, 1, 2);
        }

        await UseAsync(0, "renamed", database => database.KeyRenameAsync("{h}old", "{h}new"));
        await RunCliAsync("dump", node: 1);
        await UseAsync(0, "dumped", async database => (await database.KeyDeleteAsync("{h}new")).ShouldBeTrue());
        await RunCliAsync("load", node: 2);
        await UseAsync(1, "loaded and read", async database =>
        {
            HashSet<int> found = [];
            await foreach (HashEntry entry in database.HashScanAsync("{h}new", pageSize: 1000))
            {
                if (entry.Value == ValueOf((int)entry.Name)) found.Add((int)entry.Name);
            }

            found.Count.ShouldBe(Fields);
        });

        async Task UseAsync(int node, string step, Func<IDatabase, Task> action)
        {
            await using var connection = await ConnectionMultiplexer.ConnectAsync(cluster.GetOptions(node));
            await action(connection.GetDatabase(RedisCluster.ReplicatedDatabase));
            output.WriteLine($"{time.GetElapsedTime(testStart).TotalSeconds:F1} s: {step}");
        }

        async Task RunCliAsync(string command, int node)
        {
            string address = $"PINYON_NODE={cluster.Processes.Nodes[node].Http}";
            await using var cli = RunningProcess.Start("env", [address, .. CliProgram.Command, command, _dumpFile]);
            (await cli.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, cli.Output);
        }
    }

    private static string ValueOf(int field) => $"{field}".PadRight(ValueLength, (char)('a' + (field % 26)));
}
