using Pinyon.Testing;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Clients change rows of a database and remove their entries, while they lose some or all of their servers at random.
/// </summary>
[Trait("Seeds", "many")]
public sealed class DisconnectingClientsTests
{
    private const int Rows = 4;
    private const int Outages = 4;

    [Theory]
    [InlineData(0, false)]
    [InlineData(5, false)]
    [InlineData(5, true)]
    [Trait("Tier", "integration")]
    public void No_removal_is_lost_and_staleness_is_bounded(int stalenessSeconds, bool isLocalOnly)
    {
        var staleness = TimeSpan.FromSeconds(stalenessSeconds);
        int failedRemovals = 0;
        foreach (int seed in Seeds.All)
        {
            VirtualCluster.Run(3, Configure, async cluster =>
                failedRemovals += await new Workload(cluster, seed, staleness).RunAsync());
        }

        failedRemovals.ShouldBePositive();

        void Configure(PinyonBuilder pinyon) => pinyon.AddHybridCache(options =>
        {
            options.MaxOutageStaleness = staleness;
            options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromHours(1), IsLocalOnly = isLocalOnly };
        });
    }

    private sealed class Workload(VirtualCluster cluster, int seed, TimeSpan staleness)
    {
        private readonly Random _random = new(seed);
        private readonly int[] _database = new int[Rows];
        private readonly List<Removal> _removals = [];

        /// <summary>The client that has lost all servers, if any.</summary>
        private VirtualNode? _disconnected;

        /// <summary>Returns the number of removals that threw.</summary>
        public async Task<int> RunAsync()
        {
            VirtualNode[] servers = [.. cluster.Nodes];
            VirtualNode[] clients = [await cluster.AddClientAsync(), await cluster.AddClientAsync()];
            for (int i = 0; i < Outages; i++)
            {
                Task outage = CutAsync(clients[_random.Next(clients.Length)], servers);
                await Task.WhenAll([outage, .. clients.Concat(clients).Select(client => CallAsync(client, outage))]);
                await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
                _disconnected = null;
                foreach (VirtualNode node in cluster.Nodes)
                {
                    for (int row = 0; row < Rows; row++)
                    {
                        (await ReadAsync(node, row)).ShouldBe(_database[row], $"Seed {seed}: a removal was lost.");
                    }
                }
            }

            return _removals.Count(removal => !removal.IsAcknowledged);
        }

        private async Task CutAsync(VirtualNode client, VirtualNode[] servers)
        {
            cluster.Delay(client, TimeSpan.FromMilliseconds(_random.Next(20)));
            await PauseAsync(2_000);
            if (_random.Next(3) > 0) cluster.Partition(_disconnected = client);
            else cluster.Partition(client, servers[_random.Next(servers.Length)]);
            await PauseAsync(_random.Next(3) == 0 ? 500 : 20_000);
            await cluster.HealAsync();
        }

        private async Task CallAsync(VirtualNode client, Task outage)
        {
            for (; !outage.IsCompleted; await PauseAsync(300))
            {
                int row = _random.Next(Rows);
                if (_random.Next(12) == 0)
                {
                    await ChangeAsync(client, row);
                    continue;
                }

                // A caller sees its own removals, even the failed ones, and all acknowledged removals of others.
                DateTimeOffset seesUntil = cluster.Time.GetUtcNow();
                Removal[] earlier = [.. _removals.Where(removal => removal.Row == row)];
                int value = await ReadAsync(client, row);
                if (client == _disconnected) seesUntil -= staleness;
                earlier.Where(each => each.Caller == client || (each.IsAcknowledged && each.EndedAt <= seesUntil))
                    .Where(removal => value < removal.Value)
                    .ShouldBeEmpty($"Seed {seed}: {client.Name} read the stale value {value} at {seesUntil:T}.");
            }
        }

        private async Task ChangeAsync(VirtualNode client, int row)
        {
            int value = ++_database[row];
            var cache = client.Get<PinyonHybridCache>();
            Exception? error = await Record.ExceptionAsync(async () =>
                await (_random.Next(2) == 0 ? cache.RemoveAsync($"key{row}") : cache.RemoveByTagAsync($"tag{row}")));
            error?.ShouldBeOfType<CacheException>();
            _removals.Add(new Removal(client, row, value, cluster.Time.GetUtcNow(), IsAcknowledged: error is null));
        }

        private ValueTask<int> ReadAsync(VirtualNode node, int row)
        {
            return node.Get<PinyonHybridCache>().GetOrCreateAsync($"key{row}", LoadAsync, tags: [$"tag{row}"]);

            async ValueTask<int> LoadAsync(CancellationToken ignored)
            {
                int value = _database[row];
                await PauseAsync(200);
                return value;
            }
        }

        private Task PauseAsync(int maxMilliseconds) =>
            cluster.AdvanceAsync(TimeSpan.FromMilliseconds(_random.Next(maxMilliseconds)));
    }

    private sealed record Removal(VirtualNode Caller, int Row, int Value, DateTimeOffset EndedAt, bool IsAcknowledged);
}
