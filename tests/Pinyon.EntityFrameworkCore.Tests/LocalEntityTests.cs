using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests entities that JSON cannot copy, which each instance keeps as a local object.</summary>
public sealed class LocalEntityTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-entities-");
    private Shop _shop = null!;

    public async ValueTask InitializeAsync()
    {
        _shop = await Shop.StartAsync(instances: 2, configure: pinyon => pinyon
            .AddEntityFrameworkCore<SalesContext>().Services.AddDbContextFactory<SalesContext>(db => db
                .UseSqlite($"Data Source={_folder.FullName}/sales.db;Pooling=false").AllowManyConfigurations()));
        await _shop.WaitForSlotsAsync();
        await using SalesContext sales = Open(0);
        await sales.Database.EnsureCreatedAsync();
        sales.AddRange(new Sale(quantities: [1, 2]), new Voucher());
        await sales.SaveChangesAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _shop.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(QueryTrackingBehavior.TrackAll)]
    [InlineData(QueryTrackingBehavior.NoTracking)]
    public async Task Each_instance_loads_once_until_a_commit_invalidates_both(QueryTrackingBehavior tracking)
    {
        await ShouldReadAsync([1, 2]);
        _shop.Loads.ShouldBe(2);

        // A copy is an ordinary detached entity.
        Sale copy = await ReadAsync(1, Query);
        await using (SalesContext db = Open(1))
        {
            db.Attach(copy);
            copy.Lines.First().Add(5);
            await db.SaveChangesAsync();
        }

        await ShouldReadAsync([6, 2]);
        _shop.Loads.ShouldBe(4);

        Sale Query(SalesContext db) => db.Set<Sale>().AsTracking(tracking).Include(sale => sale.Lines).Single();

        async Task ShouldReadAsync(int[] quantities)
        {
            for (int read = 0; read < 6; read++)
            {
                Sale sale = await ReadAsync(read % 2, Query);
                sale.Lines.Select(line => line.Quantity).ShouldBe(quantities);
                sale.Lines.ShouldAllBe(line => line.Sale == sale && sale.Lines.Contains(line));
                sale.State.ShouldBeSameAs(SaleState.Paid);
                sale.Lines.First().Add(100);
            }
        }
    }

    [Fact]
    public async Task A_change_to_an_entity_in_a_cyclic_value_that_the_factory_has_not_read_invalidates_the_value()
    {
        await using SalesContext db = Open(0);
        Sale sale = await db.Set<Sale>().Include(each => each.Lines).SingleAsync();
        var cache = _shop.Get<PinyonHybridCache>();
        await cache.GetOrCreateAsync("sale", _ => ValueTask.FromResult(sale));
        (await cache.TryGetAsync<Sale>("sale")).Value!.Lines.Count.ShouldBe(2);

        sale.Lines.First().Add(1);
        await db.SaveChangesAsync();

        (await cache.TryGetAsync<Sale>("sale")).Found.ShouldBeFalse();
    }

    [Fact]
    public async Task An_entity_with_a_lazy_loader_is_not_kept_and_the_log_names_the_member()
    {
        for (int read = 0; read < 2; read++) await ReadAsync(0, db => db.Set<Voucher>().Single());

        _shop.Loads.ShouldBe(2);
        _shop.Log.ShouldContain(line => line.Contains("Voucher.LazyLoader holds a proxy or a lazy loader"));
    }

    [Fact]
    public async Task A_cyclic_value_whose_serialization_runs_a_query_is_not_kept()
    {
        for (int read = 0; read < 2; read++)
        {
            CountingView.Count = () =>
            {
                using SalesContext other = Open(0);
                return other.Set<SaleLine>().Count();
            };
            await ReadAsync(0, db => new CountingView(db.Set<Sale>().Include(sale => sale.Lines).Single()));
        }

        _shop.Loads.ShouldBe(2);
        _shop.Log.ShouldContain(line => line.Contains("Serializing the value ran a query"));
    }

    private SalesContext Open(int instance) => _shop.Get<IDbContextFactory<SalesContext>>(instance).CreateDbContext();

    private async Task<T> ReadAsync<T>(int instance, Func<SalesContext, T> query) =>
        await _shop.Get<PinyonHybridCache>(instance).GetOrCreateAsync("sale", _ =>
        {
            using SalesContext db = Open(instance);
            return ValueTask.FromResult(query(db));
        });

    internal sealed class SaleState(int id)
    {
        public static SaleState Paid { get; } = new(1);

        public int Id { get; private set; } = id;
    }

    internal sealed class Sale
    {
        public Sale(int[] quantities) => Lines = [.. quantities.Select(quantity => new SaleLine(quantity))];

        private Sale() => Lines = null!;

        public int Id { get; private set; }

        public SaleState State { get; private set; } = SaleState.Paid;

        /// <summary>The lines, for which EF Core creates a set that compares references.</summary>
        public ICollection<SaleLine> Lines { get; private set; }
    }

    internal sealed class SaleLine(int quantity)
    {
        public int Id { get; private set; }

        public int Quantity { get; private set; } = quantity;

        public Sale Sale { get; private set; } = null!;

        public void Add(int count) => Quantity += count;
    }

    internal sealed class Voucher
    {
        public int Id { get; private set; }

        internal ILazyLoader? LazyLoader { get; set; }
    }

    internal sealed class CountingView(Sale sale)
    {
        public static Func<int> Count { get; set; } = () => 0;

        public int LineCount => Count() + Sale.Id;

        public Sale Sale { get; } = sale;
    }

    internal sealed class SalesContext(DbContextOptions<SalesContext> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Voucher>();
            modelBuilder.Entity<Sale>().Property(sale => sale.State)
                .HasConversion(state => state.Id, _ => SaleState.Paid);
        }
    }
}
