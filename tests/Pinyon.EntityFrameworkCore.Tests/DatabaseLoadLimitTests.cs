using System.Data.Common;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;
using Npgsql;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the default limit on the concurrent loads of a loader that takes a database.</summary>
public sealed class DatabaseLoadLimitTests
{
    private const string Group = "rows";

    private interface IRowLoader : IGroupLoader;

    [Fact]
    public void Each_kind_of_loader_gets_the_limit_of_its_services()
    {
        Check<ShopContext>(16);
        Check<DbContext>(16);
        Check<IDbContextFactory<ShopContext>>(16);
        Check<TenantFactory>(16);
        Check<DbDataSource>(16);
        Check<NpgsqlDataSource>(16);
        Check<HttpClient>(256);

        static void Check<T>(int limit)
            where T : notnull
        {
            Task<string> text = Task.FromResult("");

            // Strings do not merge. Keys that do have a limit of their own.
            Task<Dictionary<string, string>> texts = Task.FromResult<Dictionary<string, string>>([]);
            Func<PinyonBuilder, PinyonBuilder>[] ways =
            [
                pinyon => pinyon.AddGroup<int, T, string>(Group, (_, _, _) => text),
                pinyon => pinyon.AddGroup<int, Uri, T, string>(Group, (_, _, _, _) => text),
                pinyon => pinyon.AddGroup<int, Uri, Uri, T, string>(Group, (_, _, _, _, _) => text),
                pinyon => pinyon.AddGroup<int, T, string>(Group, (_, _, _) => ValueTask.FromResult("")),
                pinyon => pinyon.AddGroup<int, T, Uri, string>(Group, (_, _, _, _) => ValueTask.FromResult("")),
                pinyon => pinyon.AddGroup<int, Uri, T, Uri, string>(Group, (_, _, _, _, _) => ValueTask.FromResult("")),
                pinyon => pinyon.AddBatchGroup<string, T, string>(Group, (_, _, _) => texts),
                pinyon => pinyon.AddBatchGroup<string, Uri, T, string>(Group, (_, _, _, _) => texts),
                pinyon => pinyon.AddBatchGroup<string, T, Uri, Uri, string>(Group, (_, _, _, _, _) => texts),
                pinyon => pinyon.AddTypedGroup<string, Loader<T>>(Group),
                pinyon => pinyon.AddGroup<Loader<T>>(Group),
                pinyon => pinyon.Services.AddScoped<IRowLoader, Loader<T>>().AddPinyon().AddGroup<IRowLoader>(Group),
            ];

            ways.Select(GetLimit).ShouldBe(ways.Select(_ => limit), $"{typeof(T)}");
            GetLimit(each => each.AddBatchGroup<int, string>(Group, (int[] _, T _) => new Dictionary<int, string>()))
                .ShouldBe(8);
        }
    }

    [Theory]
    [InlineData(256)]
    [InlineData(3)]
    public void The_code_and_the_configuration_override_the_limit_in_any_order(int limit)
    {
        IConfiguration settings =
            new ConfigurationBuilder().AddCommandLine([$"Groups:{Group}:MaxConcurrentLoads={limit}"]).Build();

        GetLimit(pinyon => pinyon.AddTypedGroup<string, Loader<ShopContext>>(Group, Set)).ShouldBe(limit);
        GetLimit(pinyon => pinyon.AddGroup(Group, Set).AddGroup<Loader<ShopContext>>(Group)).ShouldBe(limit);
        GetLimit(pinyon => AddLambda(pinyon.AddGroup(Group, Set))).ShouldBe(limit);
        GetLimit(pinyon => AddLambda(pinyon).AddGroup(Group, Set)).ShouldBe(limit);
        GetLimit(pinyon => AddLambda(pinyon.Bind(settings))).ShouldBe(limit);

        void Set(GroupOptions group) => group.MaxConcurrentLoads = limit;
    }

    [Fact]
    public void A_replacement_without_a_database_has_the_usual_limit() => GetLimit(pinyon =>
        AddLambda(pinyon).AddGroup(Group, (int _, CancellationToken _) => Task.FromResult(""))).ShouldBe(256);

    private static PinyonBuilder AddLambda(PinyonBuilder pinyon) =>
        pinyon.AddGroup(Group, (int _, ShopContext _, CancellationToken _) => Task.FromResult(""));

    private static int GetLimit(Func<PinyonBuilder, PinyonBuilder> register)
    {
        // A loader's services must be registered, although no load runs here.
        Type[] loaderServices =
        [
            typeof(ShopContext), typeof(DbContext), typeof(IDbContextFactory<ShopContext>), typeof(TenantFactory),
            typeof(DbDataSource), typeof(NpgsqlDataSource), typeof(HttpClient), typeof(Uri),
        ];
        var services = new ServiceCollection();
        foreach (Type type in loaderServices) services.AddScoped(type, _ => throw new NotSupportedException());
        register(services.AddPinyon());
        using ServiceProvider provider = services.BuildServiceProvider();
        return provider.GetRequiredService<IOptions<PinyonOptions>>().Value.Groups.Single().MaxConcurrentLoads;
    }

    private sealed class TenantFactory(DbContextOptions<ShopContext> options) : IDbContextFactory<ShopContext>
    {
        public ShopContext CreateDbContext() => new(options);
    }

    private sealed class Loader<T>(T service) : ITypedLoader<string>, IRowLoader
    {
        public ValueTask<string?> LoadAsync(string key, CancellationToken cancellationToken) => new($"{service}");

        public ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken) => new(LoadResult.NotFound);
    }
}
