using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Diagnostics;
using Pinyon.Peering;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>
/// Runs the shop in production, with no setting but its connection string. Each instance has its own host, and so has
/// PostgreSQL.
/// </summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class DatabaseDiscoveryTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const int PageCount = 30;

    private static readonly TimeProvider Time = TimeProvider.System;

    private readonly HostNetwork _network = HostNetwork.Create(hosts: 5);
    private readonly List<Instance> _instances = [];
    private TestDatabase _database = null!;

    private Host DatabaseHost => _network.Hosts[4];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_cluster_forms_and_keeps_its_entries_while_all_instances_are_replaced()
    {
        Instance[] old = await StartClusterAsync(0, 1, 2);
        (await CountQueriesAsync(old)).ShouldBe(PageCount);
        (await RunSqlAsync("SELECT string_agg(address, ' ' ORDER BY address) FROM pinyon_members"))
            .ShouldBe("10.77.1.2:7946 10.77.2.2:7946 10.77.3.2:7946");

        List<Instance> replacements = [];
        foreach (Instance instance in old)
        {
            replacements.Add(Start(instance.Host.Number - 1));
            await Wait.UntilAsync(() => IsReadyAsync(replacements[^1]));
            Signals.SendTerminate(instance.Process.Id);
            (await instance.Process.ExitAsync(Token)).ShouldBe(0);
        }

        await WaitForClusterAsync([.. replacements]);
        (await CountQueriesAsync([.. replacements])).ShouldBe(0);
        (await RunSqlAsync("SELECT string_agg(right(address, 4), ' ') FROM pinyon_members")).ShouldBe("7947 7947 7947");
        foreach (Instance instance in replacements) Signals.SendTerminate(instance.Process.Id);
        await Task.WhenAll(replacements.Select(instance => instance.Process.ExitAsync(Token)));
        _instances.Select(instance => instance.Process).ShouldHaveNoWarnings();
    }

    [Fact]
    public async Task Killed_instances_are_removed_and_their_rows_only_delay_a_restart()
    {
        Instance[] first = await StartClusterAsync(0, 1, 2);

        Signals.SendKill(first[2].Process.Id);
        await CountQueriesAsync(first[..2]);
        await WaitForClusterAsync(first[..2]);
        (await RunSqlAsync("SELECT count(*) FROM pinyon_members")).ShouldBe("2");

        foreach (Instance instance in first[..2]) Signals.SendKill(instance.Process.Id);
        Instance[] second = [Start(0), Start(1), Start(2)];
        await second[0].Process.LineAsync("finds the cluster Shop", Token);
        long startedAt = Time.GetTimestamp();
        await WaitForClusterAsync(second);
        output.WriteLine($"Ready after {Time.GetElapsedTime(startedAt).TotalSeconds:0.0} s");

        (await CountQueriesAsync(second)).ShouldBe(PageCount);
        (await RunSqlAsync("SELECT count(*) FROM pinyon_members")).ShouldBe("3");
    }

    [Fact]
    public async Task A_database_outage_changes_nothing_for_members_but_blocks_a_newcomer()
    {
        Instance[] members = await StartClusterAsync(0, 1);
        await CountQueriesAsync(members);

        // 1. No member reaches the database for a minute, and they must reconnect to each other.
        _network.CutOff(DatabaseHost);
        long cutAt = Time.GetTimestamp();
        await members[0].Process.LineAsync("cannot admit new instances", Token);
        _network.Configure(members[0].Host, $"ss -K dst {members[1].Host.Address} >/dev/null");
        while (Time.GetElapsedTime(cutAt) < TimeSpan.FromMinutes(1))
        {
            await Task.Delay(TimeSpan.FromSeconds(5), Time, Token);
            (await CountQueriesAsync(members)).ShouldBe(0);
            foreach (Instance member in members) (await GetAsync(member, "/health")).ShouldBe("Degraded");
        }

        // 2. Only one member can read the newcomer's row, and deletes the row of the other.
        _network.Heal();
        _network.Cut(members[1].Host, DatabaseHost);
        Instance newcomer = Start(2);
        await newcomer.Process.LineAsync("have not accepted each other", Token);
        await Wait.UntilAsync(async () => await RunSqlAsync("SELECT count(*) FROM pinyon_members") is "2");
        await Task.Delay(TimeSpan.FromSeconds(6), Time, Token);
        (await IsReadyAsync(newcomer)).ShouldBeFalse();
        (await CountQueriesAsync(members)).ShouldBe(0);

        _network.Heal();
        await WaitForClusterAsync([.. members, newcomer]);
        (await CountQueriesAsync([.. members, newcomer])).ShouldBe(0);
    }

    [Fact]
    public async Task Instances_behind_a_blocked_port_serve_uncached_and_name_the_port()
    {
        Instance[] members = await StartClusterAsync(0);
        await CountQueriesAsync(members);
        _network.Cut(_network.Hosts[1], members[0].Host);
        _network.DropInboundConnections(_network.Hosts[2]);

        Instance[] blocked = [Start(1), Start(2)];

        foreach (Instance instance in blocked)
        {
            await instance.Process.LineAsync("is not ready and refuses writes", Token);
            instance.Process.Output.ShouldMatch($"[Oo]pen the TCP ports? .*{instance.Host.Address}:7946");
            (await IsReadyAsync(instance)).ShouldBeFalse();
            (await CountQueriesAsync(instance, instance)).ShouldBe(2 * PageCount);
        }

        string advice = await members[0].Process.LineAsync("open the TCP ports", Token);
        advice.ShouldMatch(@"10.77.[23].2:7946 and 10.77.1.2");
        foreach (Instance instance in blocked)
        {
            await Wait.UntilAsync(() => IsReadyAsync(instance));
            (await GetAsync(instance, "/health")).ShouldBe("Degraded");
            (await CountQueriesAsync(instance)).ShouldBe(PageCount);
        }

        (await CountQueriesAsync(members)).ShouldBe(0);

        // The shop removes its tags by hand, which throws. The removal is replayed all the same.
        await Assert.ThrowsAsync<HttpRequestException>(() => SetPriceAsync(blocked[0], cents: 777));
        _network.Heal();
        _network.Configure(blocked[1].Host, "iptables -F INPUT");
        await WaitForClusterAsync([.. members, .. blocked]);
        (await GetAsync(members[0], "/products/1")).ShouldContain("7.77");
    }

    [Fact]
    public async Task A_system_with_a_restored_copy_forms_its_own_cluster()
    {
        Instance[] production = await StartClusterAsync(0, 1);
        await CountQueriesAsync(production);
        await RunSqlAsync("CREATE DATABASE staging");
        await RunAsync($"pg_dump {Url("shop")} | psql -q {Url("staging")}");

        Instance staging = Start(2, "Database=staging");
        await WaitForClusterAsync(staging);
        await SetPriceAsync(staging, cents: 777);

        (await CountQueriesAsync(staging)).ShouldBe(PageCount);
        (await CountQueriesAsync(production)).ShouldBe(0);
        await WaitForClusterAsync(production);
    }

    [Fact]
    public async Task An_attacker_with_a_dump_is_refused_until_it_can_write_the_table()
    {
        await StartClusterAsync(0);
        string[] dump = (await RunSqlAsync("SELECT fingerprint, node_name FROM pinyon_members")).Split('|');
        using var identity = PeerIdentity.FromFingerprints(Time);
        var credentials = (FingerprintCredentials)identity.Credentials;
        credentials.Trust(dump[0], dump[1]);
        var verifier = new ClusterVerifier("Shop", new ForeignNodeLog(NullLogger.Instance, Time));
        using var attacker =
            new PeerTransport(TestPeering.RealTime with { Identity = identity, Verifier = verifier });

        await ShouldBeRefusedAsync();
        await RunSqlAsync(
            $"INSERT INTO pinyon_members VALUES ('x', 'Other', 'x', '?', '{credentials.Fingerprint}', 1)");
        await ShouldBeRefusedAsync();
        await RunSqlAsync("UPDATE pinyon_members SET cluster_name = 'Shop'");

        await Wait.UntilAsync(async () => await ProbeAsync() is not null);

        Task<Member?> ProbeAsync() =>
            _network.Hosts[1].Run(() => attacker.ProbeAsync(new HostPort("10.77.1.2", 7946), Token).AsTask());

        async Task ShouldBeRefusedAsync()
        {
            for (int i = 0; i < 3; i++)
            {
                (await ProbeAsync()).ShouldBeNull();
                await Task.Delay(TimeSpan.FromSeconds(1), Time, Token);
            }
        }
    }

    [Fact]
    public async Task An_account_that_may_not_create_tables_gets_the_SQL()
    {
        Instance administrator = Start(0, setting: "--Cache=None");
        await Wait.UntilAsync(() => IsReadyAsync(administrator));
        await RunSqlAsync($"""
            CREATE ROLE app LOGIN PASSWORD '{TestDatabase.Password}' IN ROLE pg_read_all_data, pg_write_all_data;
            REVOKE CREATE ON SCHEMA public FROM PUBLIC
            """);

        Instance instance = Start(1, "Username=app");
        string advice = await instance.Process.LineAsync("If it is missing, run: ", Token);
        (await IsReadyAsync(instance)).ShouldBeFalse();
        await RunSqlAsync(advice.Split("run: ")[1]);

        await WaitForClusterAsync(instance);
        (await CountQueriesAsync(instance, instance)).ShouldBe(PageCount);
    }

    [Fact]
    public async Task Instances_on_SQLite_take_consecutive_loopback_ports()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("pinyon-sample-");
        string sqlite = $"--ConnectionStrings:Sqlite=Data Source={folder}/shop.db";

        Instance[] instances = [Start(0, connection: null, sqlite), Start(0, connection: null, sqlite)];

        await WaitForClusterAsync(instances);
        (await CountQueriesAsync(instances)).ShouldBe(PageCount);
        (await RunAsync("ss -Hltn | awk '$4 ~ /:79/ { print $4 }' | sort", instances[0].Host))
            .ShouldBe("127.0.0.1:7946\n127.0.0.1:7947");
        instances.Select(instance => instance.Process).ShouldHaveNoWarnings();
        folder.Delete(recursive: true);
    }

    public async ValueTask InitializeAsync()
    {
        _database = new TestDatabase("postgres") { Host = DatabaseHost };
        await _database.StartAsync();

        // EnsureCreated needs a database without tables.
        await RunSqlAsync("DROP TABLE t");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Instance instance in _instances)
        {
            output.WriteLine($"== {instance.Host.Address}, {instance.Process.Id}\n{instance.Process.Output}");
            instance.Client.Dispose();
            await instance.Process.DisposeAsync();
        }

        await _database.DisposeAsync();
        _network.Dispose();
    }

    private static async Task<string> GetAsync(Instance instance, string path)
    {
        try
        {
            using HttpResponseMessage response = await instance.Client.GetAsync(path, Token);
            return await response.Content.ReadAsStringAsync(Token);
        }
        catch (HttpRequestException notStarted)
        {
            return notStarted.Message;
        }
    }

    private static async Task<bool> IsReadyAsync(Instance instance) =>
        (await GetAsync(instance, "/healthz/ready")).Trim() is "ready" or """{"status":"ready"}""";

    private static async Task<Status> GetStatusAsync(Instance instance) =>
        (await instance.Client.GetFromJsonAsync<Status>("/status", Token))!;

    private static async Task SetPriceAsync(Instance instance, int cents) =>
        (await instance.Client.PutAsync($"/products/1/cents/{cents}", null, Token)).EnsureSuccessStatusCode();

    private static async Task WaitForClusterAsync(params Instance[] instances)
    {
        foreach (Instance instance in instances)
        {
            await Wait.UntilAsync(async () => await GetAsync(instance, "/health") is "Healthy"
                && (await GetStatusAsync(instance)).Members == instances.Length);
        }
    }

    /// <summary>Requests the same pages from each instance, and returns the number of queries for them.</summary>
    private static async Task<int> CountQueriesAsync(params Instance[] instances)
    {
        int queries = 0;
        foreach (Instance instance in instances)
        {
            queries -= (await GetStatusAsync(instance)).Queries;
            for (int id = 1; id <= PageCount; id++) (await GetAsync(instance, $"/products/{id}")).ShouldContain("<h1>");
            queries += (await GetStatusAsync(instance)).Queries;
        }

        return queries;
    }

    private async Task<Instance[]> StartClusterAsync(params int[] hosts)
    {
        Instance[] instances = [.. hosts.Select(host => Start(host))];
        await WaitForClusterAsync(instances);
        return instances;
    }

    private Instance Start(int hostIndex, string? connection = "", string? setting = null)
    {
        Host host = _network.Hosts[hostIndex];
        int port = 5000 + _instances.Count;
        string sample = Path.Combine(RunScript.Root, "samples", "Shop");
        string[] command =
        [
            .. host.Prefix, "dotnet", Path.Combine(sample, "bin", SamplesTests.Configuration, "net11.0", "Shop.dll"),
            $"--urls=http://127.0.0.1:{port}", $"--contentRoot={sample}", setting ?? "",
            connection is null ? "" : $"--ConnectionStrings:PostgreSql={_database.Connection};{connection}",
        ];
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = (_, token) => host.ConnectAsync(port, token),
        };
        _instances.Add(new Instance(
            host,
            RunningProcess.Start(command[0], command[1..].Where(argument => argument.Length > 0)),
            new HttpClient(handler) { BaseAddress = new Uri("http://shop") }));
        return _instances[^1];
    }

    private string Url(string name) =>
        $"postgresql://jay:{TestDatabase.Password}@{DatabaseHost.Address}:{_database.Port}/{name}";

    private Task<string> RunSqlAsync(string sql) =>
        RunAsync($"psql -XAtq -v ON_ERROR_STOP=1 {Url("shop")} <<'END'\n{sql}\nEND");

    private async Task<string> RunAsync(string script, Host? host = null)
    {
        IReadOnlyList<string> prefix = (host ?? DatabaseHost).Prefix;
        await using var shell = RunningProcess.Start(prefix[0], [.. prefix.Skip(1), "bash", "-ec", script]);
        (await shell.ExitAsync(Token)).ShouldBe(0, shell.Output);
        return shell.Output;
    }

    private sealed record Instance(Host Host, RunningProcess Process, HttpClient Client);

    private sealed record Status(int Queries, int? Members);
}
