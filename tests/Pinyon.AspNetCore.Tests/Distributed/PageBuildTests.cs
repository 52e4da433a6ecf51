using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Runs builds of an application with an output cache as processes of one cluster.</summary>
[Trait("Tier", "integration")]
public sealed class PageBuildTests : IAsyncLifetime
{
    private const string Program = """
        using System; using Microsoft.AspNetCore.Builder; using Microsoft.AspNetCore.OutputCaching;
        using Microsoft.Extensions.DependencyInjection; using Pinyon;

        var builder = WebApplication.CreateBuilder(args);
        builder.AddPinyon().AddOutputCache();
        var app = builder.Build();
        app.UseOutputCache();
        app.MapGet("/", () => $"{Views.Render()} {Guid.NewGuid()}")
            .CacheOutput(policy => policy.Tag("home").Expire(TimeSpan.FromHours(1)).SetVaryByHost(false));
        app.MapGet("/evict", (IOutputCacheStore store) => store.EvictByTagAsync("home", default));
        app.Run();
        """;

    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path)),
    ];

    private static readonly string[] Libraries = ["Pinyon", "Pinyon.Store", "Pinyon.Peering", "Pinyon.AspNetCore"];

    private static readonly (string Markup, string Assets)[] Builds =
        [("old", "site.1.css"), ("old", "site.1.css"), ("new", "site.1.css"), ("old", "site.2.css")];

    private readonly int[] _peerPorts = [.. Builds.Select(_ => Ports.Next())];
    private readonly string[] _urls = [.. Builds.Select(_ => $"http://127.0.0.1:{Ports.Next()}")];
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-builds-");
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly List<RunningProcess> _processes = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Only_instances_of_one_build_share_pages_and_an_eviction_reaches_all_builds()
    {
        string[] pages = await GetPagesAsync();

        pages.Select(page => page.Split(' ')[0]).ShouldBe(Builds.Select(build => build.Markup));
        pages.Select(page => Array.IndexOf(pages, page)).ShouldBe([0, 0, 2, 3]);

        await _client.GetStringAsync(_urls[2] + "/evict", Token);
        (await GetPagesAsync()).Intersect(pages).ShouldBeEmpty();
    }

    public async ValueTask InitializeAsync()
    {
        for (int i = 0; i < Builds.Length; i++)
        {
            _processes.Add(RunningProcess.Start("dotnet", [
                Publish(i), $"--urls={_urls[i]}", $"--contentRoot={_folder}", $"--Pinyon:Name=n{i}",
                "--Pinyon:RequestTimeout=00:00:30",
                .. _peerPorts.Select((port, member) => $"--Pinyon:Members:n{member}=127.0.0.1:{port}"),
            ]));
        }

        foreach ((RunningProcess process, int ownPort) in _processes.Zip(_peerPorts))
        {
            await process.LineAsync("Application started", Token);
            foreach (int port in _peerPorts.Except([ownPort])) await process.LineAsync($"{port} is reachable", Token);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await Task.WhenAll(_processes.Select(process => process.DisposeAsync().AsTask()));
        _folder.Delete(recursive: true);
    }

    private static void Compile(string path, string source, OutputKind kind, params MetadataReference[] more) =>
        CSharpCompilation.Create(
                Path.GetFileNameWithoutExtension(path),
                [CSharpSyntaxTree.ParseText(source, cancellationToken: Token)],
                [.. References, .. more],
                new CSharpCompilationOptions(kind, deterministic: true))
            .Emit(path, cancellationToken: Token)
            .Diagnostics.Where(fault => fault.Severity is DiagnosticSeverity.Error).ShouldBeEmpty();

    // The version makes the host prefer the application's caching abstractions to those of the shared framework.
    private static string CreateDependencyList()
    {
        IEnumerable<string> files = Libraries.Concat(["shop", "views"])
            .Select(name => $$""" "{{name}}.dll": { "assemblyVersion": "99.0.0.0" } """);
        return $$"""
            {
              "runtimeTarget": { "name": "net" },
              "targets": { "net": { "shop/1.0.0": { "runtime": { {{string.Join(',', files)}} } } } },
              "libraries": { "shop/1.0.0": { "type": "project", "serviceable": false, "sha512": "" } }
            }
            """;
    }

    // All builds have the same entry assembly, whose path is returned. Their markup is in a library.
    private string Publish(int instance)
    {
        string folder = _folder.CreateSubdirectory($"{instance}").FullName;
        foreach (string name in Libraries) File.Copy($"{AppContext.BaseDirectory}/{name}.dll", $"{folder}/{name}.dll");
        File.WriteAllText($"{folder}/shop.deps.json", CreateDependencyList());
        File.Copy(
            Path.ChangeExtension(typeof(PageBuildTests).Assembly.Location, "runtimeconfig.json"),
            $"{folder}/shop.runtimeconfig.json");
        File.WriteAllText($"{folder}/shop.staticwebassets.endpoints.json", Builds[instance].Assets);

        string markup = Builds[instance].Markup;
        string views = $$"""public static class Views { public static string Render() => "{{markup}}"; }""";
        Compile($"{folder}/views.dll", views, OutputKind.DynamicallyLinkedLibrary);
        if (instance > 0) File.Copy($"{_folder}/0/shop.dll", $"{folder}/shop.dll");
        else Compile($"{folder}/shop.dll", Program, default, MetadataReference.CreateFromFile($"{folder}/views.dll"));
        return $"{folder}/shop.dll";
    }

    // The middleware stores a page after it has responded, so each instance is asked until it repeats a page.
    private async Task<string[]> GetPagesAsync()
    {
        string[] pages = new string[_urls.Length];
        for (int i = 0; i < pages.Length; i++)
        {
            string? previous;
            do
            {
                previous = pages[i];
                pages[i] = await _client.GetStringAsync(_urls[i], Token);
            }
            while (pages[i] != previous);
        }

        return pages;
    }
}
