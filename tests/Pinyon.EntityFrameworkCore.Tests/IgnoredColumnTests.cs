using System.Text.Json.Serialization;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Hosting;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests cached entities with members that JSON ignores.</summary>
public sealed class IgnoredColumnTests : IAsyncLifetime
{
    private readonly SqliteConnection _connection = new("Data Source=:memory:");
    private IHost _host = null!;
    private int _loads;

    public async ValueTask InitializeAsync()
    {
        await _connection.OpenAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.AddPinyon().AddHybridCache();
        _host = builder.Build();
        await _host.StartAsync();

        await using var db = new ClubContext(_connection);
        await db.Database.EnsureCreatedAsync();
        db.Add(new Team { Players = [new() { Id = 1, PasswordHash = "secret" }] });
        db.Add(new Team { Players = [new() { Id = 2, Home = new() { Street = "Elm" } }] });
        db.Add(new Team { Id = 9, Players = [new() { Id = 3 }, new() { Id = 4 }] });
        await db.SaveChangesAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await ((IAsyncDisposable)_host).DisposeAsync();
        await _connection.DisposeAsync();
    }

    [Theory]
    [InlineData(1, "secret", null)]
    [InlineData(2, null, "Elm")]
    public async Task Updating_an_entity_from_the_cache_keeps_its_ignored_columns(int id, string? hash, string? street)
    {
        for (int read = 0; read < 2; read++)
        {
            Player player = await ReadAsync(db => db.Set<Player>().Single(each => each.Id == id));
            await using var writer = new ClubContext(_connection);
            writer.Update(player);
            await writer.SaveChangesAsync();

            Player saved = await writer.Set<Player>().AsNoTracking().SingleAsync(each => each.Id == id);
            (saved.PasswordHash, saved.Home?.Street, player.Home?.Street).ShouldBe((hash, street, street));
        }
    }

    [Fact]
    public async Task Entities_with_an_ignored_navigation_and_a_lazy_loader_are_cached()
    {
        for (int read = 0; read < 2; read++)
        {
            Team team =
                await ReadAsync(db => db.Set<Team>().Include(each => each.Players).Single(each => each.Id == 9));
            team.Players!.Select(player => player.Id).ShouldBe([3, 4]);
        }

        _loads.ShouldBe(1);
    }

    private ValueTask<T> ReadAsync<T>(Func<ClubContext, T> query) =>
        _host.Services.GetRequiredService<HybridCache>().GetOrCreateAsync("key", _ =>
        {
            _loads++;
            using var db = new ClubContext(_connection);
            return ValueTask.FromResult(query(db));
        });

    internal sealed class Team
    {
        public int Id { get; set; }

        public ICollection<Player>? Players { get; set; }
    }

    internal sealed class Player
    {
        public int Id { get; set; }

        public int TeamId { get; set; }

        [JsonIgnore]
        public Team? Team { get; set; }

        [JsonIgnore]
        public string? PasswordHash { get; set; }

        [JsonIgnore]
        public Address? Home { get; set; }

        internal ILazyLoader? LazyLoader { get; set; }
    }

    internal sealed class Address
    {
        public string Street { get; set; } = "";
    }

    private sealed class ClubContext(SqliteConnection connection) : DbContext
    {
        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) =>
            optionsBuilder.UseSqlite(connection).AllowManyConfigurations();

        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<Player>().OwnsOne(player => player.Home);
    }
}
