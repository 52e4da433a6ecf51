namespace Pinyon.Cluster.Tests;

/// <summary>Tests downloads of files through clusters of real processes.</summary>
public sealed class SlicedFileTests
{
    private const string Path = "v1/groups/files/keys/f";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nine_readers_load_each_slice_once_and_a_download_outlives_the_owners_of_its_slices()
    {
        await using FileOrigin origin = await FileOrigin.StartAsync();
        VerifiedFile file = origin.Files["f"] = new((40 << 20) + 1);
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            "--groups", $"files={origin.Address}/{{key}};ttl=1h;near-cache=off", "--memory", "128MB");
        await cluster.SettledAsync();
        using var client = new HttpClient();

        await Task.WhenAll(Enumerable.Range(0, 9).Select(async reader =>
        {
            await using Stream body = await client.GetStreamAsync(new Uri(cluster.Nodes[reader % 3].Http, Path), Token);
            (await file.VerifyAsync(body)).ShouldBe(file.Length);
        }));
        origin.SliceStarts.Length.ShouldBe(41);

        await using Stream download = await client.GetStreamAsync(new Uri(cluster.Nodes[0].Http, Path), Token);
        long position = await file.VerifyAsync(download, maxBytes: 1 << 20);
        Signals.SendKill(cluster.Nodes[1].Process.Id);

        (await file.VerifyAsync(download, position)).ShouldBe(file.Length, cluster.Nodes[0].Process.Output);
        origin.SliceStarts.Length.ShouldBeGreaterThan(41);
    }

    [Fact]
    public async Task While_the_nodes_have_different_origins_each_serves_whole_files()
    {
        await using FileOrigin old = await FileOrigin.StartAsync();
        await using FileOrigin next = await FileOrigin.StartAsync();
        await using var cluster = LocalCluster.WithFreePorts(3);
        FileOrigin[] origins = [next, old, old];
        await Task.WhenAll(cluster.Nodes.Select((node, i) => node.StartAsync(
            cluster.Nodes, "--groups", $"files={origins[i].Address}/{{key}};slice-threshold=1MB", "--memory", "32MB")));
        await cluster.SettledAsync();
        using var client = new HttpClient();

        for (int key = 0; key < 6; key++)
        {
            old.Files[$"f{key}"] = new(3 << 20, Version: 1);
            next.Files[$"f{key}"] = new(3 << 20, Version: 2);
            foreach ((ServerNode node, FileOrigin origin) in cluster.Nodes.Zip(origins))
            {
                await using Stream body = await client.GetStreamAsync(new Uri(node.Http, $"{Path}{key}"), Token);
                (await origin.Files[$"f{key}"].VerifyAsync(body)).ShouldBe(3 << 20);
            }
        }
    }
}
