using Microsoft.AspNetCore.Http;
using static Pinyon.EntityFrameworkCore.Tests.Billing;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests with real threads that no tenant receives another tenant's rows from a group.</summary>
public sealed class TenantTests
{
    private const int Workers = 20;

    private static readonly string[] Sources = ["ambient", "request", "argument", "pooled"];

    public static TheoryData<string> TenantSources => [.. Sources];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task No_load_of_a_cold_instance_sees_the_request_of_a_tenant(int instances)
    {
        await using Billing billing = await StartAsync(
            pinyon => pinyon
                .AddGroup("undeclared", (int _, RequestContext db, CancellationToken _) => ReadMemosAsync(db))
                .AddGroup(
                    "declared",
                    (int _, RequestContext db, CancellationToken _) => ReadMemosAsync(db),
                    group => Declare(group, maxLoads: 16)),
            instances,
            tenants: 600);

        string?[] results = await Task.WhenAll(Enumerable.Range(1, 600).Select(tenant => Task.Run(async () =>
        {
            BeginRequest(billing, tenant);
            return await GetGroup<string>(billing, "declared", tenant % instances).GetAsync(tenant);
        })));

        results.Count(memos => memos is not "memos of []").ShouldBe(0);
        for (int instance = 0; instance < instances; instance++)
        {
            BeginRequest(billing, tenant: 1);
            Task read = GetGroup<string>(billing, "undeclared", instance).GetAsync(1).AsTask();
            (await Should.ThrowAsync<CacheException>(read)).Failure.ShouldBe(CacheFailure.LoadFailed);
        }

        static async Task<string> ReadMemosAsync(TenantContext db) =>
            $"memos of [{string.Join(',', await db.Memos.Select(memo => memo.Tenant).ToListAsync())}]";
    }

    [Theory]
    [MemberData(nameof(TenantSources))]
    public async Task A_loader_that_sets_the_tenant_of_its_key_returns_only_that_tenants_rows(string source)
    {
        await using Billing billing = await StartAsync(pinyon => AddRecipe(pinyon, source), instances: 2, tenants: 40);

        await Task.WhenAll(Enumerable.Range(1, 40).Select(tenant => Task.Run(async () =>
        {
            BeginRequest(billing, tenant);
            ITypedGroup<int, Statement> group = GetGroup<Statement>(billing, source, tenant % 2);
            Verify(await group.GetAsync(tenant), tenant, minRevision: 0);

            // Setting a request in a loader must not end the caller's request.
            billing.Shop.Get<IHttpContextAccessor>().HttpContext.ShouldNotBeNull();
        })));
    }

    [Fact]
    public async Task The_recipe_of_the_guide_hides_the_invoice_of_another_tenant()
    {
        await using Billing billing = await StartAsync(pinyon => pinyon
            .AddGroup(
                "invoices",
                async ((int Tenant, int Id) key, IDbContextFactory<AmbientContext> contexts, CancellationToken token) =>
                {
                    AmbientContext.CurrentTenant.Value = key.Tenant;
                    await using AmbientContext db = await contexts.CreateDbContextAsync(token);
                    return await db.Invoices.FindAsync([key.Id], token);
                },
                group => group.LoaderHandlesQueryFilters = true));
        var invoices = billing.Shop.Get<ITypedGroup<(int, int), Invoice>>();

        (await invoices.GetAsync((1, 1))).ShouldNotBeNull().Tenant.ShouldBe(1);
        (await invoices.GetAsync((2, 1))).ShouldBeNull();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_thousand_tenants_read_only_their_own_current_rows_while_others_write(int instances)
    {
        const int Tenants = 1000;
        await using Billing billing = await StartAsync(
            pinyon => Array.ForEach(Sources, source => AddRecipe(pinyon, source)), instances, Tenants);
        int[] revisions = new int[Tenants + 1];

        await Task.WhenAll(Enumerable.Range(1, Workers).Select(worker => Task.Run(async () =>
        {
            var random = new Random(worker);
            for (int tenant = worker; tenant <= Tenants; tenant += Workers) await ServeAsync(tenant, random);
        })));

        async Task ServeAsync(int tenant, Random random)
        {
            BeginRequest(billing, tenant);

            // The request also reads the key of a tenant whose own request runs at about the same time.
            await ReadAsync([tenant, Math.Max(1, tenant - Sources.Length)]);
            if (random.Next(10) > 0) return;

            if (random.Next(2) == 0) await ReviseAsync(tenant, random.Next(instances));
            else await Pick(tenant).RemoveAsync(tenant);
            await ReadAsync([tenant]);

            ITypedGroup<int, Statement> Pick(int key) =>
                GetGroup<Statement>(billing, Sources[key % Sources.Length], random.Next(instances));

            async Task ReadAsync(int[] keys)
            {
                int[] committed = [.. keys.Select(key => Volatile.Read(ref revisions[key]))];
                var results = await Pick(keys[0]).GetManyAsync(keys);
                for (int i = 0; i < keys.Length; i++)
                {
                    results[i].Error.ShouldBeNull();
                    Verify(results[i].Value, keys[i], committed[i]);
                }
            }
        }

        async Task ReviseAsync(int tenant, int instance)
        {
            await using AmbientContext db =
                await billing.Shop.Get<IDbContextFactory<AmbientContext>>(instance).CreateDbContextAsync();
            int revision = ++(await db.Invoices.SingleAsync()).Revision;
            await db.SaveChangesAsync();
            Volatile.Write(ref revisions[tenant], revision);
        }
    }

    private static void BeginRequest(Billing billing, int tenant)
    {
        billing.Shop.Get<IHttpContextAccessor>().HttpContext = CreateRequest(tenant);
        AmbientContext.CurrentTenant.Value = tenant;
    }

    private static ITypedGroup<int, T> GetGroup<T>(Billing billing, string name, int instance) =>
        billing.Shop.Instances[instance].Services.GetRequiredKeyedService<ITypedGroup<int, T>>(name);

    // The key is a tenant, and the query leaves the choice of the rows to the filter.
    private static void AddRecipe(PinyonBuilder pinyon, string source) => pinyon.AddGroup(
        source,
        async (int tenant, IServiceProvider services, CancellationToken token) =>
        {
            bool hasSeenCaller = AmbientContext.CurrentTenant.Value is not null
                || services.GetRequiredService<IHttpContextAccessor>().HttpContext is not null;
            await using TenantContext db = CreateContext(services, source, tenant);
            return new Statement(await db.Invoices.AsNoTracking().ToArrayAsync(token), hasSeenCaller);
        },
        group => Declare(group, maxLoads: 4));

    // The limit makes loads queue behind those of other tenants, which can take long on a busy machine.
    private static void Declare(GroupOptions group, int maxLoads)
    {
        group.LoaderHandlesQueryFilters = true;
        group.MaxConcurrentLoads = maxLoads;
        group.LoadTimeout = TimeSpan.FromMinutes(2);
    }

    private static TenantContext CreateContext(IServiceProvider services, string source, int tenant)
    {
        switch (source)
        {
            case "ambient":
                AmbientContext.CurrentTenant.Value = tenant;
                return services.GetRequiredService<IDbContextFactory<AmbientContext>>().CreateDbContext();
            case "request":
                services.GetRequiredService<IHttpContextAccessor>().HttpContext = CreateRequest(tenant);
                return services.GetRequiredService<IDbContextFactory<RequestContext>>().CreateDbContext();
            case "argument":
                return new ArgumentContext(services.GetRequiredService<DbContextOptions<ArgumentContext>>(), tenant);
            default:
                PooledContext db = services.GetRequiredService<IDbContextFactory<PooledContext>>().CreateDbContext();
                db.AssignedTenant = tenant;
                return db;
        }
    }

    private static void Verify(Statement? statement, int tenant, int minRevision)
    {
        Invoice invoice = statement.ShouldNotBeNull().Invoices.ShouldHaveSingleItem();
        (invoice.Id, invoice.Tenant, statement.HasSeenCaller).ShouldBe((tenant, tenant, false));
        invoice.Revision.ShouldBeGreaterThanOrEqualTo(minRevision);
    }

    private sealed record Statement(Invoice[] Invoices, bool HasSeenCaller);
}
