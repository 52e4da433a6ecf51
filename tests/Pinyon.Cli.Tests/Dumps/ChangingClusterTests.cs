using System.Text.Json.Nodes;

namespace Pinyon.Cli.Tests.Dumps;

/// <summary>Dumps and loads while the cluster changes. A proxy alters the responses of a real server.</summary>
public sealed class ChangingClusterTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-dump-");
    private readonly SteppedTime _time = new();
    private TestServer _server = null!;
    private TestCli _direct = null!;

    private string DumpFile => Path.Combine(_directory.FullName, "cache.dump");

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync();
        _direct = new TestCli(_server.Address);
        await _direct.RunAsync("set", "a", "1");
        await _direct.RunAsync("set", "b", "2");
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task A_dump_with_duplicate_keys_loads_each_key_once()
    {
        TestCli cli = CreateProxy((_, json) =>
        {
            if (json["entries"] is JsonArray entries) entries.Add(entries[0]!.DeepClone());
        });
        (await cli.RunAsync("dump", DumpFile)).ShouldSucceed();
        await _direct.RunAsync("invalidate", "--all", "--yes");

        (await _direct.RunAsync("load", DumpFile)).ShouldSucceed().ShouldStartWith("Loaded 2 entries.");
    }

    [Fact]
    public async Task A_dump_taken_while_a_member_is_down_warns_that_it_is_incomplete()
    {
        TestCli cli = CreateProxy((_, json) =>
        {
            if (json["entries"] is JsonArray) json["fromFallback"] = true;
        });

        CliResult result = await cli.RunAsync("dump", DumpFile, "--json");

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound);
        result.Output.ShouldContain("\"complete\":false");
        result.Error.ShouldContain("a member was down");
        _directory.GetFiles().ShouldHaveSingleItem().Name.ShouldBe("cache.dump.incomplete");
    }

    [Theory]
    [InlineData(0, false, ExitCode.Unavailable)]
    [InlineData(0, true, ExitCode.Success)]
    [InlineData(1, false, ExitCode.Success)]
    internal async Task Load_stores_nothing_while_a_lost_member_may_have_newer_entries(
        int replicas, bool isForced, ExitCode exitCode)
    {
        await _direct.RunAsync("dump", DumpFile);
        await _direct.RunAsync("delete", "a");
        TestCli cli = CreateProxy((path, json) =>
        {
            if (path != "/v1/groups") return;
            json["lostMemberCount"] = 1;
            foreach (JsonNode? group in json["groups"]!.AsArray()) group!["replicaCount"] = replicas;
        });

        CliResult result = await cli.RunAsync(isForced ? ["load", DumpFile, "--force"] : ["load", DumpFile]);

        result.ExitCode.ShouldBe(exitCode);
        bool isLoaded = exitCode is ExitCode.Success;
        result.Error.Contains("--force", StringComparison.Ordinal).ShouldBe(!isLoaded);
        (await _direct.RunAsync("get", "a")).ExitCode.ShouldBe(isLoaded ? ExitCode.Success : ExitCode.NotFound);
    }

    [Fact]
    public async Task Dump_and_scan_say_at_once_that_the_node_has_not_joined()
    {
        await using TestServer waiting = await TestServer.StartAsync("--min-members", "2");
        int refusals = 0;
        var cli = new TestCli(async (request, token) =>
        {
            HttpResponseMessage response = await waiting.Http.GetAsync(request.RequestUri!.PathAndQuery, token);
            if (!response.IsSuccessStatusCode) (++refusals).ShouldBe(1, "The request was repeated.");
            return response;
        });

        foreach (string[] command in (string[][])[["dump", DumpFile], ["scan"]])
        {
            refusals = 0;
            CliResult result = await cli.RunAsync(command);

            result.ExitCode.ShouldBe(ExitCode.Unavailable);
            result.Error.ShouldContain("has not joined");
        }

        _directory.GetFiles().ShouldBeEmpty();
    }

    [Fact]
    public async Task An_incomplete_dump_is_saved_beside_the_earlier_file()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        (await _direct.RunAsync("dump", DumpFile)).ShouldSucceed();
        byte[] complete = await File.ReadAllBytesAsync(DumpFile, token);
        await _direct.RunAsync("delete", "b");
        TestCli cli = CreateProxy((_, json) =>
        {
            if (json["entries"] is JsonArray) json["fromFallback"] = true;
        });

        CliResult result = await cli.RunAsync("dump", DumpFile);

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound);
        (await File.ReadAllBytesAsync(DumpFile, token)).ShouldBe(complete);
        result.Error.ShouldContain("cache.dump.incomplete");
        (await _direct.RunAsync("load", $"{DumpFile}.incomplete")).ShouldSucceed().ShouldContain("1 existing");
    }

    [Theory]
    [InlineData(true, 0, ExitCode.Success)]
    [InlineData(false, 2, ExitCode.Success)]
    [InlineData(false, 0, ExitCode.ProblemsFound)]
    internal async Task A_missing_key_counts_as_dropped_unless_it_has_expired_or_nothing_was_evicted(
        bool hasStatistics, int elapsedHours, ExitCode exitCode)
    {
        await _direct.RunAsync("set", "a", "1", "--ttl", "1h");
        await _direct.RunAsync("dump", DumpFile);
        var cli = new TestCli(async (request, token) =>
        {
            bool isWrite = request.Method == HttpMethod.Post;
            bool isScan = request.RequestUri!.AbsolutePath == "/v1/groups/default/keys";
            if (!hasStatistics && request.RequestUri.AbsolutePath == "/v1/groups")
            {
                request.RequestUri = new Uri(request.RequestUri, "/v1/groups?statistics=false");
            }

            HttpResponseMessage response = await ForwardAsync(request, token);
            if (isWrite) await _direct.RunAsync("delete", "a");
            if (isScan) _time.Advance(TimeSpan.FromHours(elapsedHours));
            return response;
        })
        { Time = _time };

        (await cli.RunAsync("load", DumpFile, "--timeout", "3h")).ExitCode.ShouldBe(exitCode);
    }

    [Fact]
    public async Task Load_with_a_token_that_can_only_write_says_that_it_could_not_check_the_result()
    {
        await _direct.RunAsync("dump", DumpFile);
        var cli = new TestCli((request, token) =>
        {
            string path = request.RequestUri!.AbsolutePath;
            if (path == "/v1/groups") request.RequestUri = new Uri(request.RequestUri, "/v1/groups?statistics=false");
            return path == "/v1/groups/default/keys"
                ? Task.FromResult(TestCli.Problem(403, "permission_denied"))
                : ForwardAsync(request, token);
        });

        CliResult result = await cli.RunAsync("load", DumpFile);

        result.ShouldSucceed();
        result.Error.ShouldContain("read permission");
    }

    [Fact]
    public async Task A_dump_is_complete_even_if_the_token_cannot_list_members()
    {
        var cli = new TestCli((request, token) => request.RequestUri!.AbsolutePath == "/v1/members"
            ? Task.FromResult(TestCli.Problem(403, "permission_denied"))
            : ForwardAsync(request, token));

        CliResult result = await cli.RunAsync("dump", DumpFile, "--json");

        result.ShouldSucceed().ShouldContain("\"complete\":true");
    }

    [Theory]
    [InlineData(100_000, 1)]
    [InlineData(100_000, 3)]
    [InlineData(1, 1)]
    public async Task Dump_reads_a_large_value_again_that_changed_after_the_scan(int newLength, int changes)
    {
        TestCli cli = await ChangeBeforeDownloadsAsync(changes, "set", "large", new('x', newLength), "--tag", "new");

        (await cli.RunAsync("dump", DumpFile)).ShouldSucceed().ShouldStartWith("Dumped 4 entries");

        await _direct.RunAsync("invalidate", "--all", "--yes");
        await _direct.RunAsync("load", DumpFile);
        (await _direct.RunAsync("get", "large")).ShouldSucceed().Trim().ShouldBe(new string('x', newLength));
        await _direct.RunAsync("invalidate", "--tag", "new", "--yes");
        (await _direct.RunAsync("get", "large")).ExitCode.ShouldBe(ExitCode.NotFound);
    }

    [Fact]
    public async Task A_dump_is_incomplete_if_a_large_value_keeps_changing()
    {
        TestCli cli = await ChangeBeforeDownloadsAsync(int.MaxValue, "set", "large");

        CliResult result = await cli.RunAsync("dump", DumpFile);

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound);
        result.Error.ShouldContain("Left out 1 large value that kept changing.");
    }

    [Fact]
    public async Task A_dump_is_complete_without_a_large_value_that_was_deleted_after_the_scan()
    {
        TestCli cli = await ChangeBeforeDownloadsAsync(1, "delete", "large");

        string output = (await cli.RunAsync("dump", DumpFile, "--json")).ShouldSucceed();

        output.ShouldContain("\"entries\":3,");
        output.ShouldContain("\"changed\":0,");
    }

    [Theory]
    [InlineData("60s", true)]
    [InlineData("1500ms", false)]
    public async Task Load_retries_only_the_entries_of_an_unreachable_owner_until_the_timeout(
        string timeout, bool recovers)
    {
        await _direct.RunAsync("dump", DumpFile);
        await _direct.RunAsync("invalidate", "--all", "--yes");
        List<int> batchSizes = [];
        TestCli cli = CreateProxy((_, json) =>
        {
            if (json["results"] is not JsonArray results) return;
            batchSizes.Add(results.Count);
            if (recovers && batchSizes.Count > 1) return;
            results[0]!["error"] = JsonNode.Parse("""{"code":"owner_unreachable","detail":"Down.","retryable":true}""");
        });

        Task<CliResult> run = cli.RunAsync("load", DumpFile, "--timeout", timeout);
        await _time.PassAsync(1);

        (await run).ExitCode.ShouldBe(recovers ? ExitCode.Success : ExitCode.Unavailable);
        batchSizes.ShouldBe([2, 1]);
    }

    [Fact]
    public async Task Load_retries_a_large_value_whose_owner_fails()
    {
        _direct.Input = new byte[100_000];
        await _direct.RunAsync("set", "large");
        await _direct.RunAsync("dump", DumpFile);
        await _direct.RunAsync("delete", "large");
        int writes = 0;
        var cli = new TestCli((request, token) => request.Method == HttpMethod.Put && ++writes == 1
            ? Task.FromResult(TestCli.Problem(504, "outcome_unknown"))
            : ForwardAsync(request, token))
        { Time = _time };

        Task<CliResult> run = cli.RunAsync("load", DumpFile);
        await _time.PassAsync(1);

        (await run).ShouldSucceed().ShouldStartWith("Loaded 1 entry.");
    }

    /// <summary>Stores a large value, and returns a command before whose first downloads another one runs.</summary>
    private async Task<TestCli> ChangeBeforeDownloadsAsync(int count, params string[] change)
    {
        await _direct.RunAsync("set", "large-neighbor", "3");
        _direct.Input = new byte[100_000];
        await _direct.RunAsync("set", "large");
        return new TestCli(async (request, token) =>
        {
            if (request.Headers.Contains("If-Match") && count-- > 0) (await _direct.RunAsync(change)).ShouldSucceed();
            return await ForwardAsync(request, token);
        });
    }

    /// <summary>Returns a command whose responses pass through <paramref name="alter"/> with their paths.</summary>
    private TestCli CreateProxy(Action<string, JsonNode> alter) => new(async (request, token) =>
    {
        using HttpResponseMessage response = await ForwardAsync(request, token);
        JsonNode json = JsonNode.Parse(await response.Content.ReadAsStringAsync(token))!;
        alter(request.RequestUri!.AbsolutePath, json);
        return TestCli.Json(json.ToJsonString());
    })
    { Time = _time };

    private Task<HttpResponseMessage> ForwardAsync(HttpRequestMessage request, CancellationToken token)
    {
        request.RequestUri = new Uri(_server.Http.BaseAddress!, request.RequestUri!.PathAndQuery);
        return _server.Http.SendAsync(request, token);
    }
}
