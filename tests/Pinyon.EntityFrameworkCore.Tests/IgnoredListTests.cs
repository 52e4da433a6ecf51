using System.Collections.Concurrent;
using System.Text.Json.Serialization;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests entities whose collection navigation has <see cref="JsonIgnoreAttribute"/>.</summary>
public sealed class IgnoredListTests : IAsyncLifetime
{
    private readonly SqliteConnection _connection = new("Data Source=:memory:");
    private readonly ConcurrentQueue<string> _log = [];
    private IHost _host = null!;
    private int _loads;

    public async ValueTask InitializeAsync()
    {
        await _connection.OpenAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Logging.AddProvider(Shop.CreateLogProvider(_log, "app")).AddFilter("Microsoft", LogLevel.None);
        builder.Services.AddDbContextFactory<BlogContext>(db => db.UseSqlite(_connection).AllowManyConfigurations());
        builder.AddPinyon().AddHybridCache().AddEntityFrameworkCore<BlogContext>();
        _host = builder.Build();
        await _host.StartAsync();
        await using BlogContext blog = Open();
        await blog.Database.EnsureCreatedAsync();
        blog.Add(new Post { Topic = new Topic() });
        await blog.SaveChangesAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await ((IAsyncDisposable)_host).DisposeAsync();
        await _connection.DisposeAsync();
    }

    [Fact]
    public async Task An_included_list_reaches_every_caller_and_the_log_names_its_remedy()
    {
        for (int i = 0; i < 2; i++)
        {
            (await ReadAsync(db => db.Topics.Include(topic => topic.Posts).Single())).Posts.ShouldHaveSingleItem();
        }

        _loads.ShouldBe(1);
        string message = _log.Where(line => line.Contains("Topic.Posts")).ShouldHaveSingleItem();
        message.ShouldContain("[JsonIgnore]");
        message.ShouldNotMatch("JsonInclude|JsonConverter|JsonDerivedType|JsonUnion|comparer");
    }

    [Fact]
    public async Task A_list_that_is_not_loaded_does_not_prevent_caching()
    {
        for (int i = 0; i < 2; i++) await ReadAsync(db => db.Topics.Single());

        _loads.ShouldBe(1);
    }

    [Fact]
    public async Task A_list_that_only_refers_back_to_the_value_does_not_prevent_caching()
    {
        for (int i = 0; i < 2; i++) await ReadAsync(db => db.Posts.Include(post => post.Topic).Single());

        _loads.ShouldBe(1);
    }

    private BlogContext Open() => _host.Services.GetRequiredService<IDbContextFactory<BlogContext>>().CreateDbContext();

    private ValueTask<T> ReadAsync<T>(Func<BlogContext, T> query) =>
        _host.Services.GetRequiredService<HybridCache>().GetOrCreateAsync("key", _ =>
        {
            _loads++;
            using BlogContext db = Open();
            return ValueTask.FromResult(query(db));
        });

    internal sealed class Topic
    {
        public int Id { get; set; }

        [JsonIgnore]
        public List<Post> Posts { get; set; } = [];
    }

    internal sealed class Post
    {
        public int Id { get; set; }

        public Topic? Topic { get; set; }
    }

    internal sealed class BlogContext(DbContextOptions<BlogContext> options) : DbContext(options)
    {
        public DbSet<Topic> Topics => Set<Topic>();

        public DbSet<Post> Posts => Set<Post>();
    }
}
