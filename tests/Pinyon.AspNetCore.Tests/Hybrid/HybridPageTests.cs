using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>The samples of docs/dotnet/hybridcache.md. The first one is a whole program, and runs as that.</summary>
public sealed class HybridPageTests
{
    [Fact]
    public async Task Samples_InAHost_Work()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = "Production" });
        builder.AddPinyon()
            .AddHybridCache(options =>
            {
                options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromMinutes(10) };
                options.EntryOptionsByPrefix["user:"] =
                    new() { Expiration = TimeSpan.FromMinutes(1), SchemaVersion = 2 };
                options.LogLevels[HybridCacheEventKind.FactoryFailed] = LogLevel.Error;
            })
            .AddKeyedHybridCache("pages", options => options.MaxPayloadBytes = 8 << 20)
            .AddGroup("hybrid", group => group.ReplicaCount = 1);
        builder.AddPinyon().AddTypedGroup<User, UserLoader>("users");
        using IHost host = builder.Build();
        await host.StartAsync();
        PinyonHybridCache hybrid = host.Services.GetRequiredService<PinyonHybridCache>();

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
    public void Page_EveryOtherSample_IsInThisFile()
    {
        string[] samples = [.. Read("hybridcache").Split("```csharp").Skip(2).Select(part => part.Split("```")[0])];

        samples.ShouldNotBeEmpty();
        foreach (string sample in samples) Bare(Read(nameof(HybridPageTests))).ShouldContain(Bare(sample));
    }

    internal static string Read(string name) => File.ReadAllText(Path.Combine(AppContext.BaseDirectory, $"{name}.txt"));

    private static string Bare(string code) => string.Concat(code.Replace("private ", "public ").Split());

    private sealed record User(string Name);

    private sealed class UserLoader : ITypedLoader<User>
    {
        public ValueTask<User?> LoadAsync(string key, CancellationToken cancellationToken) => new(new User(key));

        public IReadOnlyList<string> GetTags(string key, User value) => [$"name:{value.Name}"]; // Optional.
    }
}
