using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests real servers whose origins could together use more file descriptors than the process has.</summary>
[Trait("Tier", "integration")]
public sealed class OriginDescriptorTests : IAsyncDisposable
{
    private readonly TestMachine _machine = new();
    private readonly Origin _slow = new();
    private readonly Origin _healthy = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _slow.DisposeAsync();
        await _healthy.DisposeAsync();
        _machine.Dispose();
    }

    [Fact]
    public async Task Two_hundred_origins_start_and_one_of_them_can_use_its_whole_limit_of_loads()
    {
        await using ServerNode node = await StartAsync(20_000, Enumerable.Range(0, 200).Select(i => From(i, _slow)));
        using var client = new RestClient(node.Http);

        Task reads = ReadAsync(client, group: 0, keys: 256);

        await Wait.UntilAsync(() => CountLoads(_slow, group: 0) == 256);
        _slow.Answer();
        await reads;
    }

    [Fact]
    public async Task Origins_that_a_reload_adds_stay_within_the_limit_and_leave_each_other_a_minimum()
    {
        await using ServerNode node = await StartAsync(2_048, []);
        using var client = new RestClient(node.Http);
        Write([.. Enumerable.Range(0, 4).Select(i => From(i, _slow)), From(4, _healthy, maxLoads: 20)]);
        await node.Process.LineAsync("added group g4", Cancellation);

        // Each read takes a descriptor for its client, and would take another one for its load.
        var slowReads = Task.WhenAll(Enumerable.Range(0, 4).Select(group => ReadAsync(client, group, keys: 215)));
        await Wait.UntilAsync(async () =>
            IsExhausted() || (await client.SendAsync("GET /healthz")).Text.Contains("ulimit -n"));
        IsExhausted().ShouldBeFalse();
        Task healthyReads = ReadAsync(client, group: 4, keys: 20);
        await Wait.UntilAsync(() => healthyReads.IsCompleted || CountLoads(_healthy, group: 4) == 20);

        _healthy.Answer();
        await healthyReads;
        _slow.Answer();
        await slowReads;
        IsExhausted().ShouldBeFalse();

        bool IsExhausted() => node.Process.Output.Contains("Too many open files");
    }

    [Fact]
    public async Task An_origin_closes_its_idle_connections_when_another_one_needs_their_descriptors()
    {
        await using ServerNode node = await StartAsync(1_500, [From(0, _healthy), From(1, _slow)]);
        using var client = new RestClient(node.Http);
        Task burst = ReadAsync(client, group: 0, keys: 256);
        await Wait.UntilAsync(() => CountLoads(_healthy, group: 0) == 256);
        _healthy.Answer();
        await burst;

        Task reads = ReadAsync(client, group: 1, keys: 256);

        await Wait.UntilAsync(() => CountLoads(_slow, group: 1) == 256);
        _slow.Answer();
        await reads;
        await ReadAsync(client, group: 0, keys: 257);
    }

    private static string From(int group, Origin origin, int maxLoads = 256) => $$"""
        "g{{group}}": {
          "From": "{{origin.Address}}{{group}}/{key}", "LoadTimeout": "1m", "MaxConcurrentLoads": {{maxLoads}}
        }
        """;

    private static int CountLoads(Origin origin, int group) =>
        Enumerable.Range(0, 256).Sum(key => origin.CountOf($"/{group}/{key}"));

    private static Task ReadAsync(RestClient client, int group, int keys) =>
        Task.WhenAll(Enumerable.Range(0, keys).Select(async key =>
            (await client.SendAsync($"GET /v1/groups/g{group}/keys/{key}")).Text.ShouldBe($"/{group}/{key}")));

    private void Write(IEnumerable<string> groups) =>
        _machine.WithFile("cache.json", $$"""{"Groups": { {{string.Join(',', groups)}} } }""");

    private async Task<ServerNode> StartAsync(int descriptors, IEnumerable<string> groups)
    {
        Write(groups);
        var node = new ServerNode("a", Ports.Next(), Ports.Next()) { MaxDescriptors = descriptors };
        string file = Path.Combine(_machine.Directory, "cache.json");
        await node.StartAsync("--memory", "128MB", "--request-timeout", "30s", "--config", file);
        return node;
    }
}
