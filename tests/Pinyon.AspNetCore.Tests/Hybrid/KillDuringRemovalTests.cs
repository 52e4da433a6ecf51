namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Kills an instance at each step of a tag removal, while the other instances keep reading.</summary>
public sealed class KillDuringRemovalTests
{
    /// <summary>A message takes 2 ms, so the kill falls before or after each request and reply.</summary>
    public static MatrixTheoryData<int, int, int> Kills => new([0, 1], [0, 1, 2], [1, 3, 5, 7]);

    [Theory]
    [MemberData(nameof(Kills))]
    public void A_read_waits_for_about_a_second_at_most(int sender, int victim, int killedAtMilliseconds) =>
        Trio.Run(async trio =>
        {
            PinyonHybridCache[] caches = [trio.Owner, trio.A, trio.B];
            await trio.WarmAsync("old");
            trio.Cluster.Network.Latency = () => TimeSpan.FromMilliseconds(2);
            Task removal = caches[sender].RemoveByTagAsync("tree").AsTask();
            await trio.PassAsync(killedAtMilliseconds / 1000.0);
            bool hasReturned = removal.IsCompletedSuccessfully;
            trio.Cluster.Kill(trio.Nodes[victim]);

            List<Task> reads = [];
            for (int step = 0; step < 30; step++, await trio.PassAsync(0.05))
            {
                hasReturned |= sender != victim && removal.IsCompletedSuccessfully;
                reads.AddRange(caches.Except([caches[victim]]).Select(cache => ReadAsync(cache, hasReturned)));
            }

            await Task.WhenAll(reads);

            async Task ReadAsync(PinyonHybridCache cache, bool mustBeNew)
            {
                double start = trio.Seconds;
                string value = await trio.GetAsync(cache, "new", seconds: 0.01);
                (trio.Seconds - start).ShouldBeLessThan(1.1);
                if (mustBeNew) value.ShouldBe("new");
            }
        });
}
