using System.Net;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Runs the samples of the pages in docs/dotnet that cache objects.</summary>
public sealed class HybridPageTests
{
    [Fact]
    public async Task The_samples_of_the_HybridCache_guide_work_in_a_host()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = "Production" });
        builder.AddPinyon().AddHybridCache();
        builder.AddPinyon().AddHybridCache(options => options.TrackDependencies = true);
        builder.AddPinyon().AddHybridCache(options =>
        {
            options.EntryOptionsByPrefix["product:"] = new() { SchemaVersion = 2 };
            options.CompressAboveBytes = 1024;   // Optional.
        });
        builder.AddPinyon()
            .AddHybridCache(options =>
            {
                options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromMinutes(10) };
                options.EntryOptionsByPrefix["user:"] =
                    new() { Expiration = TimeSpan.FromMinutes(1), SchemaVersion = 2 };
            })
            .AddKeyedHybridCache("pages", options => options.MaxPayloadBytes = 8 << 20)
            .AddGroup("hybrid", group => group.ReplicaCount = 1);
        builder.AddPinyon().AddTypedGroup<User, UserLoader>("users");
        using IHost host = builder.Build();
        await host.StartAsync();
        PinyonHybridCache hybrid = host.Services.GetRequiredService<PinyonHybridCache>();

        User ada = await hybrid.GetOrCreateAsync(
            "user:7",
            token => ValueTask.FromResult(new User("Ada")),   // The factory: query your database here.
            new HybridCacheEntryOptions { Expiration = TimeSpan.FromMinutes(10) },
            tags: ["team:3"]);

        await hybrid.RemoveByTagAsync("team:3");
        ada.Name.ShouldBe("Ada");
        (await hybrid.TryGetAsync<User>("user:7")).Found.ShouldBeFalse();

        var resilient = new PinyonEntryOptions
        {
            IsFailSafeEnabled = true,
            FactorySoftTimeout = TimeSpan.FromMilliseconds(100),
            EagerRefreshThreshold = 0.8,
        };
        string page = await hybrid.GetOrCreateAsync("page", async (context, token) =>
        {
            (string? body, context.ETag) = await DownloadAsync(ifNoneMatch: context.ETag, token);
            context.Expiration = TimeSpan.FromMinutes(1);
            return body ?? context.NotModified<string>();
        }, resilient);

        await hybrid.ExpireAsync("page");
        (bool found, string? value) = await hybrid.TryGetAsync<string>("page");

        static Task<(string?, string)> DownloadAsync(string? ifNoneMatch, CancellationToken token) =>
            Task.Run(() => (ifNoneMatch is "v1" ? null : "body", "v1"), token);   // Call the origin here.

        IReadOnlyDictionary<string, User> users = await hybrid.GetOrCreateAsync<User>(
            ["user:1", "user:2"],
            (missing, token) => new(missing.ToDictionary(key => key, key => new User(key))));   // Call the origin here.

        using var memoryCache = new MemoryCache(new MemoryCacheOptions());
        Regex filter = await hybrid.GetOrCreateAsync(
            "spam-filter",
            token => ValueTask.FromResult(new Regex("casino|lottery", RegexOptions.NonBacktracking)),
            new PinyonEntryOptions { IsLocalOnly = true, LocalSize = 50_000 },
            tags: ["settings"]);

        User? admin = await memoryCache.GetOrCreateAsync("admin", async entry =>
        {
            entry.AddExpirationToken(await hybrid.GetChangeTokenAsync("admin", ["settings"]));
            return new User("Ada");   // Call the origin here.
        });

        (await hybrid.TryGetAsync<Regex>("spam-filter")).Value.ShouldBeSameAs(filter);
        memoryCache.Get("admin").ShouldBeSameAs(admin);
        hybrid.GetChangeToken("another").HasChanged.ShouldBeFalse();
        await hybrid.RemoveByTagAsync("settings");
        memoryCache.Get("admin").ShouldBeNull();

        User owner = await hybrid.GetOrCreateAsync("order:7:owner", (context, token) =>
        {
            var user = new User("Ada");   // Call the origin here.
            context.Tags = [$"user:{user.Name}"];
            return ValueTask.FromResult(user);
        });

        await hybrid.RemoveByTagAsync($"user:{owner.Name}");
        (await hybrid.TryGetAsync<User>("order:7:owner")).Found.ShouldBeFalse();
        users["user:2"].ShouldBe(new User("user:2"));
        (page, found, value).ShouldBe(("body", false, null));
        var typed = host.Services.GetRequiredService<ITypedGroup<User>>();
        (await typed.GetAsync("Tom")).ShouldBe(new User("Tom"));
        await UseAsync(typed);
        (await typed.GetIfPresentAsync("7")).ShouldBeNull();
        (await typed.GetIfPresentAsync("8")).ShouldBe(new User("8"));

        static async Task UseAsync(ITypedGroup<User> users)
        {
            await users.SetAsync(
                "7", new User("Ada"), new() { TimeToLive = TimeSpan.FromHours(1), Tags = ["name:Ada"] });
            foreach (var result in await users.GetManyAsync(["7", "8"])) // Calls the loader once for each missing key.
            {
                Console.WriteLine(result.Error?.Message ?? result.Value?.Name);
            }

            await users.RemoveByTagAsync("name:Ada");
        }
    }

    [Fact]
    public async Task The_samples_of_typed_groups_work_in_a_host()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(["--urls=http://127.0.0.1:0"]);
        using var origin = new RateService();
        builder.Services.ConfigureHttpClientDefaults(http => http.ConfigurePrimaryHttpMessageHandler(() => origin));
        builder.Services.AddHttpClient();
        builder.AddPinyon().AddGroup(
            "rates",
            async (string currency, IHttpClientFactory clients, CancellationToken token) =>
            {
                string url = $"https://rates.example/{Uri.EscapeDataString(currency)}";
                using HttpResponseMessage reply = await clients.CreateClient().GetAsync(url, token);
                if (reply.StatusCode is HttpStatusCode.NotFound) return null;
                return await reply.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<decimal?>(token);
            },
            group => group.TimeToLive = TimeSpan.FromMinutes(10));
        builder.AddPinyon().AddGroup(
            "tokens",
            (Guid tenant, CancellationToken token) => Task.FromResult(new AccessToken("secret", ExpiresIn: 300)),
            entryOptions: (tenant, issued) =>
                new() { TimeToLive = TimeSpan.FromSeconds(issued.ExpiresIn), Tags = ["tokens"] });
        await using WebApplication app = builder.Build();
        app.MapGet("/rates/{currency}", (string currency, ITypedGroup<string, decimal?> rates) =>
            rates.GetAsync(currency));
        await app.StartAsync();
        using var client = new HttpClient { BaseAddress = new Uri(app.Urls.Single()) };

        var euro = new Uri("/rates/EUR", UriKind.Relative);
        for (int i = 0; i < 3; i++) (await client.GetStringAsync(euro)).ShouldBe("1.10");
        origin.Requests.ShouldBe(1);
        (await app.Services.GetRequiredService<ITypedGroup<string, decimal?>>().GetAsync("XXX")).ShouldBeNull();
        var tokens = app.Services.GetRequiredService<ITypedGroup<Guid, AccessToken>>();
        (await tokens.GetAsync(Guid.Empty)).ShouldBe(new AccessToken("secret", 300));
        (await tokens.Untyped.GetAsync($"{Guid.Empty}"))!.Value.TimeToLive!.Value.TotalSeconds.ShouldBeInRange(61, 300);
    }

    [Fact]
    public void Every_sample_of_HybridCache_and_of_typed_groups_is_in_this_test_file()
    {
        string text = Read("hybridcache") + Read("groups").Split("\n## Typed groups\n")[1].Split("\n## ")[0];
        string[] samples = [.. text.Split("```csharp").Skip(1).Select(part => part.Split("```")[0])];

        samples.ShouldNotBeEmpty();
        foreach (string sample in samples) Bare(Read(nameof(HybridPageTests))).ShouldContain(Bare(sample));
    }

    internal static string Read(string name) => File.ReadAllText(Path.Combine(AppContext.BaseDirectory, $"{name}.txt"));

    private static string Bare(string code) => string.Concat(code.Replace("private ", "public ").Split());

    private sealed record User(string Name);

    private sealed record AccessToken(string Text, int ExpiresIn);

    /// <summary>Answers for the sample's web service, whose host does not exist.</summary>
    private sealed class RateService : HttpMessageHandler
    {
        public int Requests { get; private set; }

        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Requests++;
            return Task.FromResult(request.RequestUri!.AbsolutePath is "/EUR"
                ? new HttpResponseMessage { Content = JsonContent.Create(1.10m) }
                : new HttpResponseMessage(HttpStatusCode.NotFound));
        }
    }

    private sealed class UserLoader : ITypedLoader<User>
    {
        public ValueTask<User?> LoadAsync(string key, CancellationToken cancellationToken) => new(new User(key));

        public IReadOnlyList<string> GetTags(string key, User value) => [$"name:{value.Name}"];
    }
}
