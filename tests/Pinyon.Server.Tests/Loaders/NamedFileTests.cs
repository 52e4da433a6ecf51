using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Time.Testing;
using Microsoft.Win32.SafeHandles;
using Pinyon.Server.Access;
using Pinyon.Server.Loaders;
using Pinyon.Server.Tests.Configuration;
using Pinyon.Server.Tests.Configuration.Values;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests a file origin whose directory also holds the node's configuration and secrets.</summary>
public sealed class NamedFileTests : IAsyncDisposable
{
    private const string WebGroup = """{"From": "http://127.0.0.1:1/{key}", "Headers": {"A": "{file:token}"}}""";

    private readonly (string Token, string Line) _client = TokenList.Generate("client", "read");
    private readonly TestMachine _machine = new TestMachine().WithFile("page", "public").WithFile("token", "secret");
    private readonly FakeTimeProvider _time = new();
    private readonly RestClient _rest = new(new Uri($"http://127.0.0.1:{Ports.Next()}"));
    private WebApplication? _app;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private string FileGroup => $$"""{"From": {{JsonSerializer.Serialize($"file:{_machine.Directory}")}}}""";

    public async ValueTask DisposeAsync()
    {
        if (_app is not null) await _app.DisposeAsync();
        _rest.Dispose();
        _machine.Dispose();
    }

    [Fact]
    public async Task The_configuration_and_its_tokens_and_generated_secret_look_like_missing_files()
    {
        _machine.WithFile("tokens", _client.Line).WithFile("appsettings.json", "{}");
        await StartAsync(
            WebGroup, "--tokens", "./none/../tokens", "--peer-secret-file", "peers", "--generate-secret",
            "--peer-listen", $"{Ports.Next()}");
        string missing = (await GetAsync("missing")).ShouldHaveStatus(404).Json.GetProperty("code").GetString()!;

        (await GetAsync("page")).Text.ShouldBe("public");
        foreach (string name in (string[])["token", "tokens", "peers", "cache.json", "appsettings.json"])
        {
            File.Exists(PathOf(name)).ShouldBeTrue(name);
            (await GetAsync(name)).ShouldHaveStatus(404).Json.GetProperty("code").GetString().ShouldBe(missing);
        }
    }

    [Fact]
    public async Task A_named_file_is_hidden_behind_links_and_after_its_replacement_but_a_copy_is_not()
    {
        Directory.CreateDirectory(PathOf("..1"));
        File.Move(PathOf("token"), PathOf("..1/token"));
        SpecialFiles.MakeLink(PathOf("..data"), "..1");
        SpecialFiles.MakeLink(PathOf("token"), Path.Combine("..data", "token"));
        SpecialFiles.MakeLink(PathOf("alias"), "token");
        File.CreateHardLink(PathOf("hard"), PathOf("..1/token"));
        _machine.WithFile("copy", "secret");
        await StartAsync(WebGroup);

        await ShouldBeHiddenAsync("token", "alias", "hard", "..1/token", "..data/token", "TOKEN", "token.");
        (await GetAsync("copy")).Text.ShouldBe("secret");

        _machine.WithFile("next", "another secret");
        File.Move(PathOf("next"), PathOf("..1/token"), overwrite: true);
        await ShouldBeHiddenAsync("token", "alias", "..1/token");
    }

    [Fact]
    public async Task A_reload_hides_the_files_that_it_names_and_reveals_none_that_it_no_longer_names()
    {
        _machine.WithFile("second", "secret");
        await StartAsync(WebGroup);

        WriteConfiguration(WebGroup.Replace("file:token", "file:second", StringComparison.Ordinal));
        for (int i = 0; i < 4; i++) _time.Advance(TimeSpan.FromSeconds(1));

        await ShouldBeHiddenAsync("second", "token", "cache.json");
    }

    [Theory]
    [InlineData("postgres", "postgres://h/d?sslcert=a&sslkey={0}")]
    [InlineData("postgres", "Host=h;Passfile={0}")]
    [InlineData("mysql", "mysql://h/d?ssl-cert=a&ssl-key={0}")]
    [InlineData("mysql", "Server=h;CertificateFile={0}")]
    public async Task The_keys_that_a_database_connection_names_are_hidden(string kind, string connection)
    {
        _machine.WithFile("url", string.Format(null, connection, PathOf("token")));
        string database = $$"""{"From": "{{kind}}", "ConnectionFile": "url", "Query": "SELECT @key"}""";
        await using var node = new OriginNode(_machine, $$"""{"g": {{FileGroup}}, "other": {{database}}}""", _time);

        (await node.GetAsync("url")).ShouldBe("NotFound");
        (await node.GetAsync("token")).ShouldBe("NotFound");
        (await node.GetAsync("page")).ShouldBe("public");
    }

    [Fact]
    public async Task An_SQLite_origins_database_and_journals_are_hidden()
    {
        Tier.RequireProgram("sqlite3");
        string[] files = ["db", "db-wal", "db-journal"];
        foreach (string file in files) _machine.WithFile(file, "rows");
        string groups = $"g=file:{_machine.Directory},other=sqlite:{PathOf("db")};query=SELECT @key";
        await using var node = new OriginNode(_machine, groups, _time);

        foreach (string file in files) (await node.GetAsync(file)).ShouldBe("NotFound", file);
    }

    [Fact]
    public async Task A_named_file_stays_hidden_while_it_is_replaced_again_and_again()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows can refuse to replace a file that is open.");
        await using var node = new OriginNode(_machine, $$"""{"g": {{FileGroup}}, "other": {{WebGroup}}}""", _time);
        var writer = Task.Run(
            () =>
            {
                for (int i = 0; i < 2_000; i++)
                {
                    File.WriteAllText(PathOf("next"), $"secret{i}");
                    File.Move(PathOf("next"), PathOf("token"), overwrite: true);
                }
            },
            Cancellation);

        HashSet<string> results = [];
        do results.Add(await node.GetAsync("token"));
        while (!writer.IsCompleted);

        await writer;
        results.ShouldBe(["NotFound"]);
    }

    [Fact]
    public void A_named_file_is_recognized_by_its_path_if_its_metadata_differs()
    {
        SpecialFiles.MakeLink(PathOf("alias"), "token");
        var files = new NamedFileSet();
        files.Add(PathOf("alias"));
        using SafeFileHandle other = File.OpenHandle(PathOf("page"));

        files.Contains(other, FilePathResolver.Resolve(_machine.Directory, "token")!).ShouldBeTrue();
        files.Contains(other, FilePathResolver.Resolve(_machine.Directory, "page")!).ShouldBeFalse();
    }

    private string PathOf(string name) => Path.Combine(_machine.Directory, name);

    private void WriteConfiguration(string otherGroup) =>
        _machine.WithFile("cache.json", $$"""{"Groups": {"g": {{FileGroup}}, "other": {{otherGroup}} } }""");

    private async Task StartAsync(string otherGroup, params string[] flags)
    {
        WriteConfiguration(otherGroup);
        string[] common = ["--http", $"{_rest.Node.Port}", "--memory", "32MB", "--log-level", "none"];
        _app = ServerHost.Build(_machine.OptionsOf([.. common, "--config", "cache.json", .. flags]), _time);
        await _app.StartAsync(Cancellation);
    }

    private Task<RestReply> GetAsync(string key) =>
        _rest.SendAsync($"GET /v1/groups/g/keys/{key}", null, $"Authorization: Bearer {_client.Token}");

    private async Task ShouldBeHiddenAsync(params string[] keys)
    {
        foreach (string key in keys) (await GetAsync(key)).Status.ShouldBe(404, key);
    }
}
