using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>A model with every mapping feature that affects the rows that a query reads or a change writes.</summary>
internal sealed class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options)
{
    private const string SqliteSetup =
        "CREATE TRIGGER restock AFTER INSERT ON Deliveries BEGIN UPDATE Stocks SET Count = Count + 1; END";

    private const string PostgresSetup = """
        CREATE FUNCTION "CountReviews"(id int) RETURNS int
            RETURN (SELECT count(*) FROM "Reviews" WHERE "ProductId" = id);
        CREATE FUNCTION restock() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN UPDATE "Stocks" SET "Count" = "Count" + 1; RETURN NULL; END';
        CREATE TRIGGER restock AFTER INSERT ON "Deliveries" EXECUTE FUNCTION restock();
        """;

    // MySQL has no filtered indexes, and would apply the uniqueness to all rows.
    private const string MySqlSetup = """
        CREATE FUNCTION CountReviews(product int) RETURNS int
            RETURN (SELECT count(*) FROM Reviews WHERE ProductId = product);
        CREATE TRIGGER restock AFTER INSERT ON Deliveries FOR EACH ROW UPDATE Stocks SET Count = Count + 1;
        DROP INDEX IX_Brands_Code ON Brands;
        """;

    public DbSet<Category> Categories => Set<Category>();

    public DbSet<Product> Products => Set<Product>();

    public DbSet<Review> Reviews => Set<Review>();

    public DbSet<Label> Labels => Set<Label>();

    public DbSet<Coupon> Coupons => Set<Coupon>();

    public DbSet<Stock> Stocks => Set<Stock>();

    public DbSet<Payment> Payments => Set<Payment>();

    public DbSet<Shipment> Shipments => Set<Shipment>();

    public DbSet<Delivery> Deliveries => Set<Delivery>();

    public DbSet<PriceRow> Prices => Set<PriceRow>();

    public DbSet<Brand> Brands => Set<Brand>();

    public DbSet<Offer> Offers => Set<Offer>();

    public DbSet<Follower> Followers => Set<Follower>();

    public DbSet<Keyword> Keywords => Set<Keyword>();

    public DbSet<Caption> Captions => Set<Caption>();

    /// <summary>A function of PostgreSQL and MySQL that reads the reviews.</summary>
    public static int CountReviews(int productId) => throw new NotSupportedException();

    public async Task CreateAsync()
    {
        await Database.EnsureCreatedAsync();
        await Database.ExecuteSqlRawAsync("""CREATE VIEW "Prices" AS SELECT "Id", "Cents" FROM "Products" """);
        string serverSetup = Database.IsMySql() ? MySqlSetup : PostgresSetup;
        await Database.ExecuteSqlRawAsync(Database.IsSqlite() ? SqliteSetup : serverSetup);
        for (int id = 1; id <= 3; id++)
        {
            AddRange(new Product { Id = id, Category = new() { Id = id } }, new Label { Id = Label.IdOf(id) });
        }

        AddRange(Enumerable.Range(1, 3).Select(id => new Brand { Id = id, Slug = $"s{id}", Code = $"c{id}" }));
        AddRange(Enumerable.Range(1, 6).Select(Offer.Create));
        Add(new Stock { Store = 2, Item = 1, Count = 1000 });
        await SaveChangesAsync();
    }

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        modelBuilder.Entity<Product>().OwnsOne(product => product.Size);
        var box = modelBuilder.Entity<Product>().OwnsOne(product => product.Box);
        if (!Database.IsMySql()) box.ToJson(); // That provider has no JSON columns.
        modelBuilder.Entity<Product>().OwnsMany(product => product.Photos).HasKey(photo => photo.Id);
        modelBuilder.Entity<Product>().HasMany(product => product.Labels).WithMany();
        modelBuilder.Entity<Book>();
        modelBuilder.Entity<Review>().HasQueryFilter(review => review.Product.Cents % 5 != 1);
        modelBuilder.Entity<Payment>().UseTptMappingStrategy();
        modelBuilder.Entity<CardPayment>();
        modelBuilder.Entity<Shipment>().UseTpcMappingStrategy().Property(each => each.Id).ValueGeneratedNever();
        modelBuilder.Entity<Parcel>();
        modelBuilder.Entity<Stock>().HasKey(stock => new { stock.Store, stock.Item });
        modelBuilder.Entity<Stock>().Property(stock => stock.Store).HasConversion(id => id + 10, id => id - 10);
        modelBuilder.Entity<Delivery>().ToTable(table => table.HasTrigger("restock"));
        modelBuilder.Entity<PriceRow>().ToView("Prices");
        modelBuilder.HasDbFunction(() => CountReviews(0));
        modelBuilder.Entity<Brand>().HasIndex(brand => brand.Slug).IsUnique();
        modelBuilder.Entity<Brand>().HasIndex(brand => brand.Code).IsUnique().HasFilter("\"Rank\" < 0");
        modelBuilder.Entity<Offer>().HasIndex(offer => offer.Shelf);
        modelBuilder.Entity<Follower>().HasKey(follower => new { follower.BrandId, follower.Person });
        modelBuilder.Entity<Keyword>().HasKey(keyword => new { keyword.ProductId, keyword.Name });
        modelBuilder.Entity<Keyword>().HasIndex(keyword => keyword.Weight);
        modelBuilder.Entity<Caption>().HasKey(caption => new { caption.Language, caption.LabelId, caption.Line });

        // All three databases ignore trailing spaces in these keys.
        if (Database.IsSqlite()) modelBuilder.Entity<Coupon>().Property(coupon => coupon.Id).UseCollation("RTRIM");
        if (Database.IsNpgsql()) modelBuilder.Entity<Coupon>().Property(coupon => coupon.Id).HasColumnType("bpchar");
    }
}

/// <summary>The model of another service, which knows only the prices of the offers.</summary>
internal sealed class PricingContext(DbContextOptions<PricingContext> options) : DbContext(options)
{
    public DbSet<PriceRow> Offers => Set<PriceRow>();
}

internal sealed class Brand
{
    public int Id { get; set; }

    public string? Slug { get; set; }

    /// <summary>Has a unique index that covers no row.</summary>
    public string? Code { get; set; }

    public int Rank { get; set; }

    public List<Offer> Offers { get; } = [];

    public List<Follower> Followers { get; } = [];
}

internal sealed class Offer
{
    public int Id { get; set; }

    public int Cents { get; set; }

    public int Shelf { get; set; }

    public DateTime SaleEnds { get; set; }

    public int BrandId { get; set; }

    public Brand Brand { get; set; } = null!;

    public Guid LabelId { get; set; }

    public Label Label { get; set; } = null!;

    public static Offer Create(int id) => new()
    {
        Id = id,
        Cents = 100 * id,
        Shelf = 1 + (id % 3),
        SaleEnds = DateTime.UnixEpoch,
        BrandId = 1 + (id / 2 % 3),
        LabelId = Label.IdOf(1 + (id / 3 % 3)),
    };

    public override string ToString() => $"{Id}:{Cents}:{Label?.Color}";
}

internal sealed class Follower
{
    public int BrandId { get; set; }

    public int Person { get; set; }
}

internal sealed class Keyword
{
    public int ProductId { get; set; }

    public required string Name { get; set; }

    public int Weight { get; set; }

    public override string ToString() => $"{ProductId}:{Name}:{Weight}";
}

internal sealed class Caption
{
    public required string Language { get; set; }

    public Guid LabelId { get; set; }

    public int Line { get; set; }
}

internal sealed class Category
{
    public int Id { get; set; }

    public int Rank { get; set; }

    public List<Product> Products { get; } = [];
}

internal class Product
{
    private Category? _category;

    public int Id { get; set; }

    public int Cents { get; set; }

    public int CategoryId { get; set; }

    public Category? Category
    {
        get => Loader.Load(this, ref _category);
        set => _category = value;
    }

    public Size Size { get; set; } = new();

    public Size Box { get; set; } = new();

    public List<Photo> Photos { get; } = [];

    public List<Label> Labels { get; } = [];

    public List<Review> Reviews { get; } = [];

    public List<Keyword> Keywords { get; } = [];

    public ILazyLoader? Loader { get; set; }
}

internal sealed class Book : Product;

internal sealed class Size
{
    public int Width { get; set; }
}

internal sealed class Photo
{
    public int Id { get; set; }
}

internal sealed class Review
{
    public long Id { get; set; }

    public int ProductId { get; set; }

    public Product Product { get; set; } = null!;
}

internal sealed class Label
{
    public Guid Id { get; set; }

    public int Color { get; set; }

    public static Guid IdOf(int number) => new($"abcdef00-0000-0000-0000-{number:D12}");
}

internal sealed class Coupon
{
    public required string Id { get; set; }

    public int Cents { get; set; }
}

internal sealed class Stock
{
    public int Store { get; set; }

    public int Item { get; set; }

    public int Count { get; set; }
}

internal class Payment
{
    public int Id { get; set; }
}

internal sealed class CardPayment : Payment
{
    public int Number { get; set; }
}

internal class Shipment
{
    public int Id { get; set; }

    public int Grams { get; set; }
}

internal sealed class Parcel : Shipment;

internal sealed class Delivery
{
    public int Id { get; set; }

    public int Count { get; set; }
}

internal sealed class PriceRow
{
    public int Id { get; set; }

    public int Cents { get; set; }
}
