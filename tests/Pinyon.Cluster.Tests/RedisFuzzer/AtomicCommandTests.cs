namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Runs commands on the same keys through three real servers at once.</summary>
[Collection(typeof(RunsAlone))]
public sealed class AtomicCommandTests
{
    private const int Rounds = 100;

    private static readonly string[] Keys = [.. Enumerable.Range(0, 12).Select(static number => $"key{number}")];

    private static readonly string AllKeys = string.Join(' ', Keys);

    [Fact]
    public Task Two_simultaneous_MSETs_never_leave_a_mixture() => RunAsync(async clients =>
    {
        for (int round = 0; round < Rounds; round++)
        {
            await Task.WhenAll(SetAllAsync(clients[0], $"a{round}"), SetAllAsync(clients[1], $"b{round}"));

            (await GetDistinctValuesAsync(clients[2])).ShouldHaveSingleItem().ShouldBeOneOf($"a{round}", $"b{round}");
        }
    });

    [Fact]
    public Task MGET_and_EXISTS_never_see_a_part_of_an_MSET_or_a_DEL() => RunAsync(async clients =>
    {
        Task writing = WriteAsync(clients[0]);
        await Task.WhenAll(writing, ReadAsync(clients[1]), ReadAsync(clients[2]));

        static async Task WriteAsync(ReconnectingClient client)
        {
            for (int round = 0; round < Rounds; round++)
            {
                await SetAllAsync(client, $"a{round}");
                await SetAllAsync(client, $"b{round}");
                (await client.SendAsync($"DEL {AllKeys}"))[0].Integer.ShouldBe(Keys.Length);
            }
        }

        async Task ReadAsync(ReconnectingClient client)
        {
            while (!writing.IsCompleted)
            {
                (await GetDistinctValuesAsync(client)).ShouldHaveSingleItem().ShouldNotStartWith("-");
                (await client.SendAsync($"EXISTS {AllKeys}"))[0].Integer.ShouldBeOneOf(0, Keys.Length);
            }
        }
    });

    private static async Task SetAllAsync(ReconnectingClient client, string value) =>
        (await client.SendAsync($"MSET {string.Join(' ', Keys.Select(key => $"{key} {value}"))}"))[0].Text
            .ShouldBe("OK");

    private static async Task<string[]> GetDistinctValuesAsync(ReconnectingClient client) =>
        [.. (await client.SendAsync($"MGET {AllKeys}"))[0].Items.Select(static item => $"{item}").Distinct()];

    // Gives the test one client for each node.
    private static async Task RunAsync(Func<ReconnectingClient[], Task> test)
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        await Task.WhenAll(cluster.Nodes.Select(async (node, index) =>
        {
            await node.StartAsync(cluster.Nodes, "--resp", $"{ports[index]}", "--memory", "64MB");
            await node.Process.LineAsync("Redis clients at", TestContext.Current.CancellationToken);
        }));
        await cluster.SettledAsync();

        ReconnectingClient[] clients = [.. ports.Select(static port => new ReconnectingClient([port], node: 0))];
        try
        {
            await test(clients);
        }
        finally
        {
            Array.ForEach(clients, static client => client.Dispose());
        }
    }
}
