using System.Security.Claims;
using Microsoft.AspNetCore.Http;
using Microsoft.Data.Sqlite;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>
/// Instances of an application whose tenants share a SQLite database. Each tenant has one invoice and one memo, whose
/// IDs are its own number.
/// </summary>
internal sealed class Billing : IAsyncDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-tenants-");

    public Shop Shop { get; private set; } = null!;

    private string Connection => $"Data Source={_folder.FullName}/billing.db";

    public static async Task<Billing> StartAsync(Action<PinyonBuilder> configure, int instances = 1, int tenants = 3)
    {
        var billing = new Billing();
        await using (var db = new ArgumentContext(billing.CreateOptions<ArgumentContext>().Options))
        {
            await db.Database.EnsureCreatedAsync();
            db.Add(new Plan { Id = 1 });
            await db.SaveChangesAsync();
            await db.Database.ExecuteSqlAsync($"""
                WITH RECURSIVE tenants (id) AS (SELECT 1 UNION SELECT id + 1 FROM tenants WHERE id < {tenants})
                INSERT INTO Invoices (Id, Tenant, PlanId, Revision, IsVoid) SELECT id, id, 1, 0, 0 FROM tenants;
                INSERT INTO Memos (Id, Tenant) SELECT Id, Tenant FROM Invoices
                """);
        }

        billing.Shop = await Shop.StartAsync(connection: null, instances, pinyon =>
        {
            billing.Register(pinyon);
            configure(pinyon);
        });
        await billing.Shop.WaitForSlotsAsync();
        return billing;
    }

    /// <summary>Returns a request whose user belongs to a tenant.</summary>
    public static HttpContext CreateRequest(int tenant) =>
        new DefaultHttpContext { User = new(new ClaimsIdentity([new Claim("tenant", $"{tenant}")])) };

    /// <summary>Returns options of which Pinyon knows nothing.</summary>
    public DbContextOptionsBuilder<TContext> CreateOptions<TContext>()
        where TContext : DbContext
    {
        var options = new DbContextOptionsBuilder<TContext>();
        UseDatabase(options);
        return options;
    }

    public async ValueTask DisposeAsync()
    {
        await Shop.DisposeAsync();
        await using (var connection = new SqliteConnection(Connection)) SqliteConnection.ClearPool(connection);
        _folder.Delete(recursive: true);
    }

    private void Register(PinyonBuilder pinyon)
    {
        pinyon.Services.AddSingleton(this).AddHttpContextAccessor()
            .AddDbContextFactory<AmbientContext>(UseDatabase)
            .AddDbContextFactory<RequestContext>(UseDatabase)
            .AddDbContext<ArgumentContext>(UseDatabase)
            .AddPooledDbContextFactory<PooledContext>(UseDatabase);
        pinyon.AddEntityFrameworkCore<AmbientContext>().AddEntityFrameworkCore<RequestContext>()
            .AddEntityFrameworkCore<ArgumentContext>().AddEntityFrameworkCore<PooledContext>();
    }

    private void UseDatabase(DbContextOptionsBuilder options) =>
        options.UseSqlite(Connection).AllowManyConfigurations();

    internal abstract class TenantContext(DbContextOptions options) : DbContext(options)
    {
        public abstract int? Tenant { get; }

        public bool ShowsVoid { get; set; }

        public bool? ShowsRetired { get; set; }

        public int[] Tenants => Tenant is { } tenant ? [tenant] : [];

        /// <summary>Has the rows of all tenants if there is no tenant.</summary>
        public DbSet<Invoice> Invoices => Set<Invoice>();

        /// <summary>Has no rows if there is no tenant.</summary>
        public DbSet<Memo> Memos => Set<Memo>();

        /// <summary>Has the same rows for all tenants.</summary>
        public DbSet<Plan> Plans => Set<Plan>();

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Invoice>()
                .HasQueryFilter("void", invoice => ShowsVoid || !invoice.IsVoid)
                .HasQueryFilter("tenant", invoice => Tenant == null || invoice.Tenant == Tenant);
            modelBuilder.Entity<Memo>().HasQueryFilter(memo => Tenants.Contains(memo.Tenant));
            modelBuilder.Entity<Plan>().HasQueryFilter(plan => plan.Id > 0 && plan.IsRetired == ShowsRetired);
        }
    }

    /// <summary>Takes its tenant from the async flow when it is created.</summary>
    internal sealed class AmbientContext(DbContextOptions<AmbientContext> options) : TenantContext(options)
    {
        public static AsyncLocal<int?> CurrentTenant { get; } = new();

        public override int? Tenant { get; } = CurrentTenant.Value;
    }

    /// <summary>Takes its tenant from the current request, for each query.</summary>
    internal sealed class RequestContext(DbContextOptions<RequestContext> options, IHttpContextAccessor requests)
        : TenantContext(options)
    {
        public override int? Tenant =>
            int.TryParse(requests.HttpContext?.User.FindFirstValue("tenant"), null, out int tenant) ? tenant : null;
    }

    internal sealed class ArgumentContext(DbContextOptions<ArgumentContext> options, int? tenant = null)
        : TenantContext(options)
    {
        public override int? Tenant => tenant ?? throw new InvalidOperationException("There is no tenant.");
    }

    /// <summary>Keeps the tenant of its last user.</summary>
    internal sealed class PooledContext(DbContextOptions<PooledContext> options) : TenantContext(options)
    {
        public int? AssignedTenant { get; set; }

        public override int? Tenant => AssignedTenant;
    }

    internal sealed class Invoice
    {
        public int Id { get; set; }

        public int Tenant { get; set; }

        public int Revision { get; set; }

        public bool IsVoid { get; set; }
    }

    internal sealed class Memo
    {
        public int Id { get; set; }

        public int Tenant { get; set; }
    }

    internal sealed class Plan
    {
        public int Id { get; set; }

        public bool? IsRetired { get; set; }

        public List<Invoice> Invoices { get; } = [];
    }
}
