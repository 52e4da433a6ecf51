using System.Text;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.Extensions.Caching.Hybrid;
using static Pinyon.EntityFrameworkCore.Tests.Billing;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that a load fails if a query filter needs a value that only the load's caller has.</summary>
public sealed class QueryFilterGuardTests
{
    private const string Group = "invoices";

    private static readonly Func<AmbientContext, int> CountCompiled =
        EF.CompileQuery((AmbientContext db) => db.Invoices.Count());

    private static readonly Func<AmbientContext, Task<int>> CountCompiledAsync =
        EF.CompileAsyncQuery((AmbientContext db) => db.Invoices.Count());

    private static readonly Dictionary<string, Func<AmbientContext, Task<int>>> Queries = new(StringComparer.Ordinal)
    {
        ["count"] = db => db.Invoices.CountAsync(),
        ["synchronous"] = db => Task.FromResult(db.Invoices.AsEnumerable().Count()),
        ["compiled"] = db => Task.FromResult(CountCompiled(db)),
        ["compiled async"] = CountCompiledAsync,
        ["find"] = async db => (await db.Invoices.FindAsync(1))!.Id,
        ["include"] = async db => (await db.Plans.Include(plan => plan.Invoices).SingleAsync()).Invoices.Count,
        ["split include"] = async db =>
            (await db.Plans.Include(plan => plan.Invoices).AsSplitQuery().SingleAsync()).Invoices.Count,
        ["navigation"] = db => db.Plans.Select(plan => plan.Invoices.Count).SingleAsync(),
        ["raw root"] = db => db.Invoices.FromSql($"SELECT * FROM Invoices").CountAsync(),
        ["collection"] = db => db.Memos.CountAsync(),
        ["other filter ignored"] = db => db.Invoices.IgnoreQueryFilters(["void"]).CountAsync(),
        ["update"] = db => db.Invoices.ExecuteUpdateAsync(set => set.SetProperty(each => each.Revision, 1)),
    };

    public static TheoryData<string> QueryNames => [.. Queries.Keys];

    [Theory]
    [MemberData(nameof(QueryNames))]
    public async Task A_query_that_works_in_a_request_fails_in_a_load(string name)
    {
        await using Billing billing = await StartAsync(services => QueryAsync(services, Queries[name]));
        AmbientContext.CurrentTenant.Value = 1;
        (await QueryAsync(billing.Shop.Get<IServiceProvider>(), Queries[name])).ShouldBe(1);

        await ShouldBeRefusedAsync(billing);

        (await QueryAsync(billing.Shop.Get<IServiceProvider>(), Queries[name])).ShouldBe(1);
    }

    [Theory]
    [InlineData("all filters ignored", 3)]
    [InlineData("tenant filter ignored", 3)]
    [InlineData("booleans and constants", 1)]
    [InlineData("own parameter", 1)]
    public async Task A_query_whose_filters_read_at_most_booleans_is_loaded(string name, int count)
    {
        await using Billing billing = await StartAsync(services => QueryAsync(services, db => name switch
        {
            "all filters ignored" => db.Invoices.IgnoreQueryFilters().CountAsync(),
            "tenant filter ignored" => db.Invoices.IgnoreQueryFilters(["tenant"]).CountAsync(),
            "booleans and constants" => db.Plans.CountAsync(),
            _ => db.Invoices.IgnoreQueryFilters().CountAsync(invoice => invoice.Tenant == count),
        }));

        (await ReadAsync(billing)).ShouldBe($"{count}");
    }

    [Theory]
    [InlineData("scoped")]
    [InlineData("request")]
    [InlineData("pooled")]
    [InlineData("new")]
    [InlineData("unregistered")]
    [InlineData("unregistered pool")]
    [InlineData("replaced preprocessor")]
    public async Task A_load_fails_however_its_context_was_created(string kind)
    {
        PooledDbContextFactory<PooledContext>? pool = null;
        await using Billing billing = await StartAsync(CountAsync);
        pool = new(billing.CreateOptions<PooledContext>().Options);

        // A pool hands this context to the loader, with its tenant, and with EF Core's diagnostics paused.
        await using (AsyncServiceScope scope = billing.Shop.Get<IServiceProvider>().CreateAsyncScope())
        {
            await using TenantContext db = Create(scope.ServiceProvider);
            (db as PooledContext)?.AssignedTenant = 2;
            await db.Plans.CountAsync();
        }

        await ShouldBeRefusedAsync(billing);

        async Task<int> CountAsync(IServiceProvider services)
        {
            await using TenantContext db = Create(services);
            return await db.Invoices.CountAsync();
        }

        TenantContext Create(IServiceProvider services) => kind switch
        {
            "scoped" => services.GetRequiredService<AmbientContext>(),
            "request" => services.GetRequiredService<RequestContext>(),
            "pooled" => services.GetRequiredService<IDbContextFactory<PooledContext>>().CreateDbContext(),
            "new" => new ArgumentContext(services.GetRequiredService<DbContextOptions<ArgumentContext>>()),
            "unregistered" =>
                new AmbientContext(services.GetRequiredService<Billing>().CreateOptions<AmbientContext>().Options),
            "unregistered pool" => pool!.CreateDbContext(),
            _ => new AmbientContext(
                new DbContextOptionsBuilder<AmbientContext>(
                        services.GetRequiredService<DbContextOptions<AmbientContext>>())
                    .ReplaceService<IQueryTranslationPreprocessorFactory, OwnPreprocessorFactory>().Options),
        };
    }

    [Theory]
    [InlineData("typed")]
    [InlineData("typed class")]
    [InlineData("typed batch")]
    [InlineData("bytes")]
    [InlineData("bytes class")]
    [InlineData("bytes batch")]
    [InlineData("blocking")]
    [InlineData("configured last")]
    [InlineData("ignores dependencies")]
    public async Task A_load_fails_however_its_loader_was_supplied_unless_its_group_handles_filters(string way)
    {
        await using Billing billing = await Billing.StartAsync(pinyon =>
        {
            AddLoader(pinyon, Group, way);
            AddLoader(pinyon, "declared", way);
            pinyon.AddGroup("declared", group => group.LoaderHandlesQueryFilters = true);
        });

        await ShouldBeRefusedAsync(billing);

        (await ReadAsync(billing, "declared")).ShouldBe("3");
    }

    [Fact]
    public async Task Every_instance_reports_the_option_and_the_recipe()
    {
        await using Billing billing =
            await Billing.StartAsync(pinyon => AddLoader(pinyon, Group, "typed"), instances: 2);

        for (int instance = 0; instance < 2; instance++) await ShouldBeRefusedAsync(billing, instance);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_loader_that_catches_the_exception_still_fails(bool ignoresDependencies)
    {
        await using Billing billing =
            await StartAsync(CountOrZeroAsync, group => group.IgnoreDependencies = ignoresDependencies);

        await ShouldBeRefusedAsync(billing);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_factory_is_refused_within_a_load_but_not_within_a_request(bool catches)
    {
        await using Billing billing = await StartAsync(ReadEntryAsync);

        await ShouldBeRefusedAsync(billing);

        AmbientContext.CurrentTenant.Value = 1;
        (await ReadEntryAsync(billing.Shop.Get<IServiceProvider>())).ShouldBe(1);

        async Task<int> ReadEntryAsync(IServiceProvider services) =>
            await services.GetRequiredService<HybridCache>().GetOrCreateAsync(
                "tenant:1", async _ => await (catches ? CountOrZeroAsync(services) : CountAsync(services)));
    }

    [Fact]
    public async Task A_factory_that_outlives_its_load_is_still_refused()
    {
        TaskCompletionSource started = new(), loaded = new();
        var query = new TaskCompletionSource<Task<int>>();
        var eager = new PinyonEntryOptions { Expiration = TimeSpan.FromSeconds(10), EagerRefreshThreshold = 0.5 };
        var clock = new FakeTimeProvider();
        await using Billing billing = await Billing.StartAsync(pinyon =>
        {
            pinyon.Services.AddSingleton<TimeProvider>(clock);
            pinyon.AddGroup(Group, async (string _, Billing app, PinyonHybridCache cache, CancellationToken token) =>
            {
                int count = await cache.GetOrCreateAsync("tenant:1", _ => RefreshAsync(app), eager, tags: null, token);
                await started.Task;
                return $"{count}";
            });
        });
        await billing.Shop.Get<PinyonHybridCache>().GetOrCreateAsync("tenant:1", _ => new ValueTask<int>(1), eager);
        clock.Advance(TimeSpan.FromSeconds(7));

        (await ReadAsync(billing)).ShouldBe("1");
        loaded.SetResult();

        (await Should.ThrowAsync<InvalidOperationException>(await query.Task)).Message.ShouldContain($"'{Group}'");

        async ValueTask<int> RefreshAsync(Billing application)
        {
            started.SetResult();
            await loaded.Task;
            query.SetResult(CountAsync(application.Shop.Get<IServiceProvider>()));
            return await await query.Task;
        }
    }

    [Fact]
    public async Task Work_that_a_loader_leaves_running_is_not_refused()
    {
        var loaded = new TaskCompletionSource();
        Task<(int, int)>? work = null;
        await using Billing billing = await StartAsync(services =>
        {
            work = WorkAsync(services.GetRequiredService<Billing>().Shop.Get<IServiceProvider>());
            return Task.FromResult(0);
        });

        await ReadAsync(billing);
        loaded.SetResult();

        (await work!).ShouldBe((1, 1));

        async Task<(int, int)> WorkAsync(IServiceProvider services)
        {
            await loaded.Task;
            AmbientContext.CurrentTenant.Value = 1;
            var cache = services.GetRequiredService<HybridCache>();
            int cached = await cache.GetOrCreateAsync("tenant:1", async _ => await CountAsync(services));
            return (await CountAsync(services), cached);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_nested_load_follows_the_option_of_its_own_group(bool isInnerDeclared)
    {
        await using Billing billing = await Billing.StartAsync(pinyon =>
        {
            AddLoader(pinyon, "inner", "typed");
            pinyon.AddGroup("inner", group => group.LoaderHandlesQueryFilters = isInnerDeclared).AddGroup(
                Group,
                async (string _, Billing application, CancellationToken _) => await ReadAsync(application, "inner"),
                group => group.LoaderHandlesQueryFilters = !isInnerDeclared);
        });

        if (isInnerDeclared) (await ReadAsync(billing)).ShouldBe("3");
        else (await Should.ThrowAsync<CacheException>(ReadAsync(billing))).Message.ShouldContain("'inner'");
    }

    private static Task<Billing> StartAsync(
        Func<IServiceProvider, Task<int>> load, Action<GroupOptions>? configure = null) =>
        Billing.StartAsync(pinyon => pinyon.AddGroup(
            Group,
            async (string _, IServiceProvider services, CancellationToken _) => $"{await load(services)}",
            configure));

    private static void AddLoader(PinyonBuilder pinyon, string name, string way)
    {
        switch (way)
        {
            case "typed" or "ignores dependencies":
                pinyon.AddGroup(
                    name,
                    async (string _, AmbientContext db, CancellationToken token) =>
                        $"{await db.Invoices.CountAsync(token)}",
                    group => group.IgnoreDependencies = way is not "typed");
                break;
            case "typed class":
                pinyon.AddTypedGroup<string, CountLoader>(name);
                break;
            case "typed batch":
                pinyon.AddBatchGroup(name, (IReadOnlyList<string> keys, AmbientContext db, CancellationToken _) =>
                    Task.FromResult(keys.ToDictionary(key => key, _ => $"{db.Invoices.Count()}")));
                break;
            case "bytes class":
                pinyon.AddGroup<CountLoader>(name);
                break;
            case "configured last":
                pinyon.AddGroup(name).Services.AddOptions<PinyonOptions>().PostConfigure<IServiceProvider>(SetLoader);
                break;
            default:
                pinyon.AddGroup(name).Services.AddOptions<PinyonOptions>().Configure<IServiceProvider>(SetLoader);
                break;
        }

        void SetLoader(PinyonOptions options, IServiceProvider services)
        {
            CacheLoader load = new CountLoader(services).LoadAsync;
            GroupOptions group = options.GetOrAddGroup(name);
            if (way is "bytes batch")
            {
                group.BatchLoader = async (keys, context, token) => [await load(keys[0], context, token)];
            }
            else if (way is "blocking")
            {
                group.Loader = (key, context, token) =>
                    new(Task.Run(() => load(key, context, token).AsTask()).GetAwaiter().GetResult());
            }
            else
            {
                group.Loader = load;
            }
        }
    }

    private static async Task<int> QueryAsync(IServiceProvider services, Func<AmbientContext, Task<int>> query)
    {
        await using AmbientContext db =
            await services.GetRequiredService<IDbContextFactory<AmbientContext>>().CreateDbContextAsync();
        return await query(db);
    }

    private static Task<int> CountAsync(IServiceProvider services) => QueryAsync(services, Queries["count"]);

    private static async Task<int> CountOrZeroAsync(IServiceProvider services)
    {
        try
        {
            return await CountAsync(services);
        }
        catch (InvalidOperationException)
        {
            return 0;
        }
    }

    private static async Task<string> ReadAsync(Billing billing, string group = Group, int instance = 0)
    {
        CacheEntry? entry = await billing.Shop.Get<PinyonNode>(instance).GetGroup(group).GetAsync("key");
        return Encoding.UTF8.GetString(entry!.Value.Bytes.Span);
    }

    private static async Task ShouldBeRefusedAsync(Billing billing, int instance = 0)
    {
        CacheException error = await Should.ThrowAsync<CacheException>(ReadAsync(billing, Group, instance));

        error.Failure.ShouldBe(CacheFailure.LoadFailed);
        error.Message.ShouldContain(nameof(GroupOptions.LoaderHandlesQueryFilters));
        error.Message.ShouldContain("Tenants and query filters");
        (await billing.Shop.Get<PinyonNode>(instance).GetGroup(Group).GetIfPresentAsync("key")).ShouldBeNull();
    }

    private sealed class CountLoader(IServiceProvider services) : IGroupLoader, ITypedLoader<string>
    {
        public async ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken) =>
            LoadResult.Found(Encoding.UTF8.GetBytes($"{await CountAsync(services)}"));

        public async ValueTask<string?> LoadAsync(string key, CancellationToken cancellationToken) =>
            $"{await CountAsync(services)}";
    }

    private sealed class OwnPreprocessorFactory(
        QueryTranslationPreprocessorDependencies dependencies,
        RelationalQueryTranslationPreprocessorDependencies relational) : IQueryTranslationPreprocessorFactory
    {
        public QueryTranslationPreprocessor Create(QueryCompilationContext queryCompilationContext) =>
            new RelationalQueryTranslationPreprocessor(dependencies, relational, queryCompilationContext);
    }
}
