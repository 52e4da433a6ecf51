using System.Net;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.Data.Sqlite;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Runs the unchanged programs of the documentation, and samples/RateLimiter, each as two processes.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "integration")]
public sealed class StoreSamplesTests : IAsyncDisposable
{
    public const string Command = "sample";

    private const string ImplicitUsings = """
        using System; using System.Collections.Generic; using System.IO;
        using System.Threading; using System.Threading.Tasks;
        using Microsoft.AspNetCore.Builder; using Microsoft.AspNetCore.Http;
        using Microsoft.Extensions.DependencyInjection; using Microsoft.Extensions.Logging;
        """;

    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path)),
    ];

    private readonly int[] _ports = [.. Enumerable.Range(0, 4).Select(_ => TestKit.Processes.Ports.Next())];
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-sample-");
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly List<RunningProcess> _processes = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_distributed_cache_sample_shares_a_note_between_instances()
    {
        await StartAsync(Compile("aspnetcore.md", 0));

        await PostAsync(0, "/notes/1?text=pine");

        (await GetAsync(1, "/notes/1")).ShouldBe("pine");
        (await _client.GetAsync(UrlOf(1) + "/notes/2", Token)).StatusCode.ShouldBe(HttpStatusCode.NotFound);
    }

    [Fact]
    public async Task The_group_in_the_README_loads_a_key_once_for_both_instances()
    {
        await StartAsync(Compile("README.md", 0));

        for (int i = 0; i < 2; i++) (await GetAsync(i, "/Tom")).ShouldBe("630");
        (await _client.GetAsync(UrlOf(1) + "/Ann", Token)).StatusCode.ShouldBe(HttpStatusCode.NotFound);

        // An instance writes its log in the background, and has finished when it exits.
        foreach (RunningProcess process in _processes) Signals.SendTerminate(process.Id);
        foreach (RunningProcess process in _processes) await process.ExitAsync(Token);
        _processes.Sum(process => process.Output.AsSpan().Count("Loading Tom")).ShouldBe(1);
    }

    [Fact]
    public async Task The_application_in_the_EF_Core_guide_shares_one_cache_and_serves_no_old_price()
    {
        // Discovery through the database is off if the application's name is not that of the running program.
        string name = typeof(StoreSamplesTests).Assembly.GetName().Name!;
        await StartAsync(
            [.. Compile("efcore.md", 0), $"--applicationName={name}"],
            instance => [$"--Pinyon:PeerEndpoint=127.0.0.1:{_ports[instance]}"]);
        await PutAsync(0, "/products/1/cents/100");
        (await GetAsync(0, "/products/1")).ShouldBe("""{"id":1,"cents":100}""");

        // The second instance gets the first one's entry, and so misses a change that bypasses EF Core.
        await using var database = new SqliteConnection($"Data Source={_folder}/shop.db;Pooling=false");
        await database.OpenAsync(Token);
        await using var change = new SqliteCommand("UPDATE Products SET Cents = 1", database);
        (await change.ExecuteNonQueryAsync(Token)).ShouldBe(1);
        (await GetAsync(1, "/products/1")).ShouldBe("""{"id":1,"cents":100}""");

        await PutAsync(1, "/products/1/cents/200");

        for (int i = 0; i < 2; i++) (await GetAsync(i, "/products/1")).ShouldBe("""{"id":1,"cents":200}""");
    }

    [Fact]
    public async Task The_session_sample_shares_its_counter_between_instances()
    {
        await StartAsync(Compile("aspnetcore.md", 1));

        for (int i = 0; i < 4; i++) (await GetAsync(i, "/visits")).ShouldBe($"{i + 1}");
    }

    [Theory]
    [InlineData("aspnetcore.md", 2)]
    [InlineData("aspnetcore.md", 3)]
    public async Task One_instance_serves_and_removes_prices_that_the_other_cached(string page, int number)
    {
        await StartAsync(Compile(page, number));
        string first = await GetAsync(0, "/prices");
        (await GetAsync(0, "/prices")).ShouldBe(first);
        (await GetAsync(1, "/prices")).ShouldBe(first);

        await PostAsync(1, "/prices");

        (await GetAsync(1, "/prices")).ShouldNotBe(first);
    }

    [Fact]
    public async Task The_rate_limiter_sample_enforces_one_limit_across_both_instances()
    {
        await StartAsync([Path.Combine(AppContext.BaseDirectory, "RateLimiter.dll"), "--Window=01:00:00"]);

        HttpResponseMessage[] all = await Task.WhenAll(
            Enumerable.Range(0, 40).Select(i => _client.GetAsync(UrlOf(i), Token)));

        ILookup<HttpStatusCode, HttpResponseMessage> answers = all.ToLookup(answer => answer.StatusCode);
        answers[HttpStatusCode.OK]
            .Select(answer => int.Parse(answer.Headers.GetValues("RateLimit-Remaining").Single()))
            .Order().ShouldBe(Enumerable.Range(0, 10));
        answers[HttpStatusCode.TooManyRequests]
            .Count(answer => answer.Headers.RetryAfter?.Delta?.TotalHours is > 0.5 and < 1.5).ShouldBe(30);
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        foreach (RunningProcess process in _processes)
        {
            await process.DisposeAsync();
            TestContext.Current.TestOutputHelper?.WriteLine(process.Output);
        }

        _folder.Delete(recursive: true);
    }

    /// <summary>Compiles a program of a page.</summary>
    /// <returns>The command that runs the program with this test project's libraries.</returns>
    private string[] Compile(string page, int number)
    {
        string text = File.ReadAllText(Path.Combine(AppContext.BaseDirectory, page));
        string program = ImplicitUsings + text.Split("```csharp")[number + 1].Split("```")[0];
        string path = Path.Combine(_folder.FullName, "sample.dll");
        CSharpCompilation.Create("sample", [CSharpSyntaxTree.ParseText(program, cancellationToken: Token)], References)
            .Emit(path, cancellationToken: Token)
            .Diagnostics.Where(fault => fault.Severity is DiagnosticSeverity.Error).ShouldBeEmpty();
        return [typeof(StoreSamplesTests).Assembly.Location, Command, path];
    }

    private Task StartAsync(string[] command) => StartAsync(command, instance =>
    [
        $"--Pinyon:Name=n{instance}",
        $"--Pinyon:Members:n0=127.0.0.1:{_ports[0]}",
        $"--Pinyon:Members:n1=127.0.0.1:{_ports[1]}",
    ]);

    private async Task StartAsync(string[] command, Func<int, string[]> getClusterOptions)
    {
        for (int i = 0; i < 2; i++)
        {
            _processes.Add(RunningProcess.Start("env", [
                $"--chdir={_folder}", "dotnet", .. command, $"--urls={UrlOf(i)}", $"--contentRoot={_folder}",
                $"--SharedKeys={_folder}", "--Pinyon:RequestTimeout=00:00:30", .. getClusterOptions(i),
            ]));
            await _processes[i].LineAsync("Application started", Token);
        }

        for (int i = 0; i < 2; i++) await _processes[i].LineAsync($"{_ports[1 - i]} is reachable", Token);
    }

    private string UrlOf(int instance) => $"http://127.0.0.1:{_ports[2 + (instance % 2)]}";

    private Task<string> GetAsync(int instance, string path) => _client.GetStringAsync(UrlOf(instance) + path, Token);

    private async Task PutAsync(int instance, string path) =>
        (await _client.PutAsync(UrlOf(instance) + path, content: null, Token)).EnsureSuccessStatusCode().Dispose();

    private async Task PostAsync(int instance, string path) =>
        (await _client.PostAsync(UrlOf(instance) + path, content: null, Token)).EnsureSuccessStatusCode().Dispose();
}
