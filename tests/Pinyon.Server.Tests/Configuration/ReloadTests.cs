using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Changes the configuration files of running servers, before an origin whose values are its paths.</summary>
[Trait("Tier", "integration")]
public sealed class ReloadTests : IAsyncDisposable
{
    private readonly TestMachine _machine = new();
    private readonly Origin _origin = new();
    private readonly FakeLogCollector _log = new();
    private readonly List<(WebApplication App, RestClient Client)> _servers = [];
    private readonly Dictionary<string, int> _peerPorts = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        foreach ((WebApplication app, RestClient client) in _servers)
        {
            client.Dispose();
            await app.StopAsync(CancellationToken.None);
            await app.DisposeAsync();
        }

        await _origin.DisposeAsync();
        _machine.Dispose();
    }

    [Fact]
    public async Task A_group_is_added_one_node_at_a_time_and_keeps_what_it_has_loaded()
    {
        _origin.Answer();
        RestClient[] nodes = await StartAsync("{}", "a", "b");
        string groups = $$"""{"web": {{From("blue")}} }""";

        // The second node stores its share of the group before it declares the group.
        await ChangeAsync("a", groups, "added group web");
        await ShouldReadAsync(nodes[0], "blue", first: 0);
        await ChangeAsync("b", groups, "added group web");
        await ShouldReadAsync(nodes[1], "blue", first: 0);

        // It now loads its own keys.
        await ShouldReadAsync(nodes[1], "blue", first: 20);
        Enumerable.Range(0, 40).ShouldAllBe(i => _origin.CountOf($"/blue/{i}") == 1);
        foreach (RestClient node in nodes)
        {
            (await node.SendAsync("GET /v1/groups")).Text.ShouldContain("\"web\"");
            await Wait.UntilAsync(async () => !(await node.SendAsync("GET /healthz")).Text.Contains("problem"));
        }

        _log.GetSnapshot().ShouldNotContain(line => line.Message.Contains("need a restart"));
    }

    [Fact]
    public async Task A_changed_origin_ends_the_loaded_values_and_their_copies_but_no_written_entry()
    {
        _origin.Answer();
        const string Hot = """, "NearCacheMinReadsPerSecond": 0""";
        RestClient[] nodes = await StartAsync($$"""{"web": {{From("blue", Hot)}} }""", "a", "b");
        await nodes[0].SendAsync("PUT /v1/groups/web/keys/written", "mine");
        for (int round = 0; round < 3; round++) await ShouldReadAsync(nodes[0], "blue", first: 0);

        await ChangeAsync("a", $$"""{"web": {{From("green", Hot)}} }""", "updated group web");
        for (int i = 0; i < 60; i++) await nodes[0].SendAsync($"GET /v1/groups/web/keys/{i % 20}");
        await ChangeAsync("b", $$"""{"web": {{From("green", Hot)}} }""", "updated group web");

        await ShouldReadAsync(nodes[0], "green", first: 0);
        (await nodes[1].SendAsync("GET /v1/groups/web/keys/written")).Text.ShouldBe("mine");
    }

    [Fact]
    public async Task A_load_from_the_old_origin_is_not_stored_after_the_change()
    {
        RestClient node = (await StartAsync($$"""{"web": {{From("blue")}} }""", "a"))[0];
        Task<RestReply> early = node.SendAsync("GET /v1/groups/web/keys/0");
        await _origin.FirstRequest.WaitAsync(RestClient.Timeout, Cancellation);

        await ChangeAsync("a", $$"""{"web": {{From("green")}} }""", "updated group web");
        _origin.Answer();

        (await early).Text.ShouldBe("/blue/0");
        await ShouldReadAsync(node, "green", first: 0);
    }

    [Fact]
    public async Task A_changed_lifetime_keeps_the_values_and_other_changes_are_named_but_not_applied()
    {
        _origin.Answer();
        RestClient node = (await StartAsync($$"""{"web": {{From("blue")}}, "old": {}, "plain": {} }""", "a"))[0];
        await node.SendAsync("GET /v1/groups/web/keys/0");
        string web = From("blue", """, "TimeToLive": "5h", "MaxEntries": 1""");

        await ChangeAsync(
            "a", $$"""{"web": {{web}}, "plain": {{From("blue")}} }, "DrainTimeout": "9s" """, "need a restart");

        await WaitForLogAsync(
            "--drain-timeout; the removal of group old; MaxEntries of group web; origin of group plain");
        long.Parse((await node.SendAsync("GET /v1/groups/web/keys/1")).Headers["Pinyon-TTL-Ms"])
            .ShouldBeGreaterThan(4 * 3_600_000);
        await node.SendAsync("GET /v1/groups/web/keys/0");
        _origin.CountOf("/blue/0").ShouldBe(1);
        (await node.SendAsync("GET /v1/groups/old/keys/k")).ShouldBeProblem(404, "key_not_found");
        (await node.SendAsync("GET /v1/groups/plain/keys/k")).ShouldBeProblem(404, "key_not_found");
    }

    [Fact]
    public async Task A_limit_on_loads_that_needs_a_restart_does_not_limit_the_connections_before_it()
    {
        RestClient node = (await StartAsync($$"""{"web": {{From("blue")}} }""", "a"))[0];
        string web = From("green", """, "MaxConcurrentLoads": 1""");
        await ChangeAsync("a", $$"""{"web": {{web}} }""", "MaxConcurrentLoads of group web");

        Task reads = Task.WhenAll(Enumerable.Range(0, 2).Select(i => node.SendAsync($"GET /v1/groups/web/keys/{i}")));

        await Wait.UntilAsync(() => _origin.CountOf("/green/0") + _origin.CountOf("/green/1") == 2);
        _origin.Answer();
        await reads;
    }

    [Fact]
    public async Task An_invalid_configuration_changes_nothing_and_is_reported_until_it_is_valid()
    {
        _origin.Answer();
        RestClient node = (await StartAsync($$"""{"web": {{From("blue")}} }""", "a"))[0];
        string web = From("green", """, "Headers": "Authorization: Bearer {file:token}" """);

        await ChangeAsync("a", """{"new": {}, "web": {"Fr""", "is not valid JSON");
        await ChangeAsync("a", $$"""{"new": {}, "web": {{web}} }""", "names 'token', which does not exist");

        await ShouldReadAsync(node, "blue", first: 0);
        (await node.SendAsync("GET /v1/groups/new/keys/k")).ShouldBeProblem(404, "group_not_found");
        (await node.SendAsync("GET /healthz")).ShouldHaveStatus(200).Text.ShouldContain("cannot be used");

        _machine.WithFile("token", "5ec2e7");
        await WaitForLogAsync("added group new, updated group web");
        await ShouldReadAsync(node, "green", first: 0);
        (await node.SendAsync("GET /healthz")).Text.ShouldNotContain("cannot be used");
    }

    [Fact]
    public async Task A_group_that_another_member_uses_with_other_slots_is_not_added()
    {
        RestClient[] nodes = await StartAsync("{}", "a", "b");
        await ChangeAsync("a", """{"g": {"UseHashTags": true}}""", "added group g");
        for (int i = 0; i < 20; i++) await nodes[0].SendAsync($"PUT /v1/groups/g/keys/{i}", "value");

        await ChangeAsync("b", """{"g": {}}""", "the new group g, which is in use with another placement");

        for (int i = 0; i < 20; i++) (await nodes[0].SendAsync($"GET /v1/groups/g/keys/{i}")).Text.ShouldBe("value");
    }

    [Fact]
    public async Task SIGHUP_reloads_a_node_without_a_terminal_instead_of_stopping_it()
    {
        await using var node = ServerNode.WithFreePorts("a");

        // If the tests run under nohup, the node would inherit an ignored signal.
        node.Program = [Tier.RequireProgram("setsid"), "env", "--default-signal=HUP", .. ServerNode.Command];
        await node.StartAsync("--memory", "64MB");

        Signals.SendHangUp(node.Process.Id);

        await node.Process.LineAsync("Reloaded the configuration", Cancellation);
        using var client = new RestClient(node.Http);
        (await client.SendAsync("GET /healthz")).ShouldHaveStatus(200);
    }

    private static async Task ShouldReadAsync(RestClient node, string folder, int first)
    {
        for (int i = first; i < first + 20; i++)
        {
            (await node.SendAsync($"GET /v1/groups/web/keys/{i}")).Text.ShouldBe($"/{folder}/{i}");
        }
    }

    private string From(string folder, string more = "") =>
        $$"""{"From": "{{_origin.Address}}{{folder}}/{key}", "LoadTimeout": "1m" {{more}} }""";

    private async Task ChangeAsync(string node, string groups, string expectedMessage)
    {
        _log.Clear();
        _machine.WithFile($"{node}.json", $$"""{"Groups": {{groups}} }""");
        await WaitForLogAsync(expectedMessage);
    }

    private Task WaitForLogAsync(string text) =>
        Wait.UntilAsync(() => _log.GetSnapshot().Any(line => line.Message.Contains(text)), text);

    private async Task<RestClient[]> StartAsync(string groups, params string[] names)
    {
        foreach (string name in names) _peerPorts[name] = Ports.Next();
        string members = string.Join(',', _peerPorts.Select(member => $"{member.Key}=127.0.0.1:{member.Value}"));
        foreach (string name in names)
        {
            int port = Ports.Next();
            _machine.WithFile($"{name}.json", $$"""{"Groups": {{groups}} }""");
            WebApplication app = ServerHost.Build(_machine.OptionsOf(
                "--config", $"{name}.json", "--name", name, "--static", members, "--http", $"{port}",
                "--peer-listen", $"{_peerPorts[name]}", "--memory", "128MB", "--request-timeout", "20s"));
            app.Services.GetRequiredService<ILoggerFactory>().AddProvider(new FakeLoggerProvider(_log));
            _servers.Add((app, new RestClient(new Uri($"http://127.0.0.1:{port}"))));
        }

        await Task.WhenAll(_servers.Select(server => server.App.StartAsync(Cancellation)));
        await Wait.UntilAsync(async () =>
        {
            string report = (await _servers[0].Client.SendAsync("GET /v1/members")).Text;
            return report.AsSpan().Count("\"status\":\"ready\",\"problems\":[]") == names.Length
                && report.AsSpan().Count("\"slotsMigrating\":0,\"slotsImporting\":0") == names.Length;
        });
        return [.. _servers.Select(server => server.Client)];
    }
}
