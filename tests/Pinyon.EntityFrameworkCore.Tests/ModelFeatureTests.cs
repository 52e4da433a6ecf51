namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests ways of mapping keys that the shop's own model does not use.</summary>
public sealed class ModelFeatureTests
{
    [Fact]
    public async Task An_entity_whose_key_is_in_a_complex_type_is_cached_until_it_changes()
    {
        await using Shop shop = await StartAsync();
        await using ForumContext db = await CreateAsync(shop);
        Ticket ticket = db.Add(new Ticket { Code = new Code { Number = 4 } }).Entity;
        await db.SaveChangesAsync();
        ((await ReadAsync()).Cents, (await ReadAsync()).Cents, shop.Loads).ShouldBe((0, 0, 1));

        ticket.Cents = 7;
        await db.SaveChangesAsync();

        (await ReadAsync()).Cents.ShouldBe(7);

        Task<Ticket> ReadAsync() =>
            shop.ReadAsync("ticket", _ => db.Set<Ticket>().AsNoTracking().Single(each => each.Code.Number == 4));
    }

    [Theory]
    [InlineData("excluded from migrations")]
    [InlineData("unconstrained")]
    public async Task A_join_shows_a_late_principal_if_its_foreign_key_is(string kind)
    {
        await using Shop shop = await StartAsync();
        await using ForumContext db = await CreateAsync(shop);
        db.Add(new Post { Id = 1, Topic = 5, AuthorId = 9, EditorId = 9 });
        await db.SaveChangesAsync();
        IQueryable<Post> posts = db.Set<Post>().Where(post => post.Topic == 5);
        var joined = kind is "unconstrained"
            ? posts.Join(db.Set<Person>(), post => post.EditorId, each => each.Id, (post, each) => new { post, each })
            : posts.Join(db.Set<Person>(), post => post.AuthorId, each => each.Id, (post, each) => new { post, each });
        (await CountAsync(), await CountAsync(), shop.Loads).ShouldBe((0, 0, 1));

        db.Add(new Person { Id = 9 });
        await db.SaveChangesAsync();

        (await CountAsync()).ShouldBe(1);

        Task<int> CountAsync() => shop.ReadAsync("posts", _ => joined.AsNoTracking().ToList().Count);
    }

    private static Task<Shop> StartAsync() => Shop.StartAsync(configure: pinyon => pinyon
        .AddEntityFrameworkCore<ForumContext>().Services.AddDbContextFactory<ForumContext>(options =>
            options.UseSqlite("Data Source=:memory:").AllowManyConfigurations()));

    // The database lives as long as the context's connection.
    private static async Task<ForumContext> CreateAsync(Shop shop)
    {
        ForumContext db = await shop.Get<IDbContextFactory<ForumContext>>().CreateDbContextAsync();
        await db.Database.OpenConnectionAsync();
        await db.Database.EnsureCreatedAsync();
        return db;
    }

    private sealed class ForumContext(DbContextOptions<ForumContext> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Ticket>().ComplexProperty(ticket => ticket.Code);
            modelBuilder.Entity<Ticket>().HasKey(ticket => ticket.Code.Number);
            var posts = modelBuilder.Entity<Post>();
            posts.HasIndex(post => post.Topic);
            posts.HasOne<Person>().WithMany().HasForeignKey(post => post.AuthorId).ExcludeForeignKeyFromMigrations();
            posts.HasOne<Person>().WithMany().HasForeignKey(post => post.EditorId).IsConstrained(false);
        }
    }

    private sealed class Ticket
    {
        public Code Code { get; set; } = new();

        public int Cents { get; set; }
    }

    private sealed class Code
    {
        public int Number { get; set; }
    }

    private sealed class Post
    {
        public int Id { get; set; }

        public int Topic { get; set; }

        public int AuthorId { get; set; }

        public int EditorId { get; set; }
    }

    private sealed class Person
    {
        public int Id { get; set; }
    }
}
