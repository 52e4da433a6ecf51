using System.Collections.Concurrent;
using Pinyon.Cluster.Tests.Monitoring;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Upgrades;

/// <summary>
/// Mixes instances of tests/Pinyon.UpgradeApp that were built with the previous release and with the working tree.
/// They find each other through PostgreSQL.
/// </summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class ApplicationUpgradeTests(PreviousRelease previous) : IClassFixture<PreviousRelease>, IAsyncLifetime
{
    private readonly TestDatabase _database = new("postgres");
    private readonly DirectoryInfo _keyFolder = Directory.CreateTempSubdirectory("pinyon-upgrade-");
    private readonly ConcurrentDictionary<string, string> _cookies = [];
    private Instance[] _instances = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    // A row, page, item or order that one build has cached may be a miss for the other, but must be fresh. The other
    // kinds have no copy in the database, so a miss fails their check.
    [Fact]
    public Task A_roll_to_the_working_tree_and_back_fails_no_request_and_serves_nothing_stale()
    {
        string[] routes = ["rows", "pages", "items", "orders", "notes", "objects", "texts", "bytes", "sessions"];
        return new RollingUpgrade<Instance>(_instances, [.. routes.Select(CreateKind)])
            .RunAsync([previous.Build, Build.WorkingTree, previous.Build], afterRestart: ShouldAllCacheAsync);
    }

    [Fact]
    public async Task A_row_that_the_previous_release_has_loaded_follows_the_database_after_the_upgrade()
    {
        Instance old = _instances[0];
        Instance current = _instances[1];
        await old.StartAsync(previous.Build);
        await SendAsync(old, "PUT /items/row/1", "row");
        (await SendAsync(old, "GET /items/row", "row")).Text.ShouldBe("1");
        await RunSqlAsync("""UPDATE "Items" SET "Number" = 2""");

        await current.StartAsync(Build.WorkingTree);
        await Task.WhenAll(old.SeesAsync(2), current.SeesAsync(2));
        await old.StopAsync();

        await Wait.UntilAsync(async () => (await SendAsync(current, "GET /items/row", "row")).Text == "2");
        await SendAsync(current, "PUT /items/row/3", "row");
        (await SendAsync(current, "GET /items/row", "row")).Text.ShouldBe("3");
    }

    [Theory]
    [InlineData("members-postgresql.sql")]
    [InlineData("members-postgresql-0.2.0.sql")]
    [InlineData("members-postgresql-0.3.0.sql")]
    public async Task Instances_form_a_cluster_through_a_released_table_and_delete_its_expired_row(string file)
    {
        string sample = Path.Combine(AppContext.BaseDirectory, "released", file);
        await RunSqlAsync(await File.ReadAllTextAsync(sample, Token));
        await RunSqlAsync($"UPDATE pinyon_members SET address = '127.0.0.1:{Ports.Next()}'");
        string id = await RunSqlAsync("SELECT id FROM pinyon_members");

        await Task.WhenAll(_instances.Select(instance => instance.StartAsync(Build.WorkingTree)));

        await Task.WhenAll(_instances.Select(instance => instance.SeesAsync(3)));
        await Wait.UntilAsync(async () => await RunSqlAsync($"SELECT 1 FROM pinyon_members WHERE id = '{id}'") is "");
        (await RunSqlAsync("SELECT count(*) FROM pinyon_members")).ShouldBe("3");
    }

    public async ValueTask InitializeAsync()
    {
        await _database.StartAsync();
        await RunSqlAsync("""CREATE TABLE "Items" ("Id" text PRIMARY KEY, "Number" integer NOT NULL)""");
        string[] settings =
            [$"--Database={_database.Connection}", $"--KeyFolder={_keyFolder}", "--Pinyon:ClusterName=Shop"];
        _instances = [.. Enumerable.Range(1, 3).Select(number => new Instance($"instance{number}", settings))];
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Instance instance in _instances) await instance.DisposeAsync();
        await _database.DisposeAsync();
        _keyFolder.Delete(recursive: true);
    }

    private ValueKind<Instance> CreateKind(string route) => new(
        route,
        (instance, key, version) => SendAsync(instance, $"PUT /{route}/{key}/{version}", key),
        async (instance, key, version) =>
            (await SendAsync(instance, $"GET /{route}/{key}", key)).Text.ShouldBe($"{version}"));

    // Each key belongs to one browser, which keeps its session cookie.
    private async Task<RestReply> SendAsync(Instance instance, string request, string key)
    {
        string[] headers = _cookies.TryGetValue(key, out string? cookie) ? [$"Cookie: {cookie}"] : [];
        RestReply reply = await instance.Rest.SendAsync(request, body: null, headers);
        reply.Status.ShouldBe(200, reply.Text);
        if (reply.Headers.TryGetValue("Set-Cookie", out string? issued)) _cookies[key] = issued.Split(';')[0];
        return reply;
    }

    // Instances that had stopped caching would pass the checks of freshness.
    private async Task ShouldAllCacheAsync()
    {
        foreach (RestClient client in _instances.Select(instance => instance.Rest))
        {
            await Wait.UntilAsync(async () =>
                !(await client.SendAsync("GET /rows/rows-cold0")).ShouldHaveStatus(200).Headers.ContainsKey("Loaded"));
            await Wait.UntilAsync(async () =>
                (await client.SendAsync("GET /pages/pages-cold0")).Headers.ContainsKey("Age"));
        }
    }

    private Task<string> RunSqlAsync(string sql) => Tool.RunAsync(
        "psql", "-XAtq", $"postgresql://jay:{TestDatabase.Password}@127.0.0.1:{_database.Port}/shop", "-c", sql);

    private sealed class Instance(string name, string[] settings) : IRolledNode, IAsyncDisposable
    {
        private readonly int _peerPort = Ports.Next();
        private readonly List<RunningProcess> _processes = [];

        public RestClient Rest { get; } = new(new Uri($"http://127.0.0.1:{Ports.Next()}"));

        public async Task StartAsync(Build build)
        {
            string[] arguments = [$"--urls={Rest.Node}", $"--Pinyon:PeerEndpoint=127.0.0.1:{_peerPort}", .. settings];
            _processes.Add(RunningProcess.Start("dotnet", [build.Application, .. arguments]));
            await _processes[^1].LineAsync("Application started", Token);
            await Wait.UntilAsync(async () => (await Rest.SendAsync("GET /healthz/ready")).Status == 200);
        }

        public Task SeesAsync(int members) =>
            Wait.UntilAsync(async () => (await Rest.SendAsync("GET /members")).Text == $"{members}");

        public async Task StopAsync()
        {
            Signals.SendTerminate(_processes[^1].Id);
            (await _processes[^1].ExitAsync(Token)).ShouldBe(0);
        }

        public override string ToString() => name;

        public async ValueTask DisposeAsync()
        {
            Rest.Dispose();
            foreach (RunningProcess process in _processes)
            {
                TestContext.Current.TestOutputHelper?.WriteLine($"== {name}\n{process.Output}");
                await process.DisposeAsync();
            }
        }
    }
}
