namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests two context types that identify the rows of one table by different columns.</summary>
public sealed class OtherKeyTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_save_by_another_key_reaches_a_lookup_in_the_same_database(bool isSameDatabase)
    {
        Shop? shop = null;
        await using Shop started = shop = await Shop.StartAsync(configure: pinyon => pinyon
            .AddEntityFrameworkCore<ByCentsContext>().Services.AddDbContextFactory<ByCentsContext>(options =>
            {
                if (isSameDatabase) shop!.UseDatabase(options);
                else options.UseNpgsql("Host=127.0.0.1;Database=other").AllowManyConfigurations();
            }));
        (await ReadShelfAsync()).ShouldBe(2);

        await using DbContext db =
            isSameDatabase ? shop.Get<IDbContextFactory<ByCentsContext>>().CreateDbContext() : shop.Open();
        if (isSameDatabase) db.Attach(new OfferByCents { Cents = 100 }).Entity.Shelf = 7;
        else db.Attach(new Offer { Id = 2 }).Entity.Shelf = 7;
        await db.SaveChangesAsync();

        (await ReadShelfAsync(), shop.Loads).ShouldBe(isSameDatabase ? (7, 2) : (2, 1));

        Task<int> ReadShelfAsync() => shop.ReadAsync("shelf", own => own.Offers.Find(1)!.Shelf);
    }

    private sealed class ByCentsContext(DbContextOptions<ByCentsContext> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<OfferByCents>().ToTable("Offers").HasKey(offer => offer.Cents);
    }

    private sealed class OfferByCents
    {
        public int Cents { get; set; }

        public int Shelf { get; set; }
    }
}
