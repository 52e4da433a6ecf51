using System.Text.Json.Serialization;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Hosting;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that the model decides whether an ignored member holds data or refers to another entity.</summary>
public sealed class MappedMemberTests : IAsyncLifetime
{
    private static readonly Dictionary<string, Func<Client>> Columns = new()
    {
        ["owned type that refers to its owner"] = () => new() { Card = new() { Number = "7" } },
        ["converted class"] = () => new() { Level = new Level(7) },
        ["converted abstract class"] = () => new() { Rank = new Level(7) },
        ["part of a converted class"] = () => new() { Settings = new() { Level = new Level(7) } },
        ["complex property"] = () => new() { Passport = new() { Id = 7 } },
    };

    private readonly SqliteConnection _connection = new("Data Source=:memory:");
    private IHost _host = null!;
    private bool _hasTenant = true;
    private int _loads;

    public static TheoryData<string> ColumnNames => [.. Columns.Keys];

    private HybridCache Cache => _host.Services.GetRequiredService<HybridCache>();

    public async ValueTask InitializeAsync()
    {
        await _connection.OpenAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Services.AddDbContext<BankContext>(options => options
            .UseSqlite(_hasTenant ? _connection : throw new InvalidOperationException("The request has no tenant."))
            .AllowManyConfigurations());
        builder.AddPinyon().AddHybridCache().AddEntityFrameworkCore<BankContext>();
        _host = builder.Build();
        await _host.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await ((IAsyncDisposable)_host).DisposeAsync();
        await _connection.DisposeAsync();
    }

    [Theory]
    [MemberData(nameof(ColumnNames))]
    public async Task Updating_an_entity_from_the_cache_keeps_a_column_that_looks_like_an_entity(string name)
    {
        Client client = Columns[name]();
        Insert(client);

        await ReadAsync();
        Client second = await ReadAsync();
        second.Describe().ShouldBe(client.Describe());
        Use(db => db.Update(second).Context.SaveChanges());

        Use(db => db.Set<Client>().Single()).Describe().ShouldBe(client.Describe());
    }

    // EF Core cannot save a detached JSON collection that has items, so this test only reads.
    [Fact]
    public async Task An_owned_collection_in_a_JSON_column_is_data_although_its_items_have_an_id()
    {
        Insert(new Client { Addresses = [new() { Id = 7, Street = "Elm" }] });

        await ReadAsync();

        (await ReadAsync()).Addresses.ShouldHaveSingleItem().Street.ShouldBe("Elm");
    }

    [Fact]
    public async Task A_model_decides_before_its_first_command() => await Assert.ThrowsAsync<NotSupportedException>(
        () => Cache.SetAsync("client", new Client { Level = new Level(7) }).AsTask());

    [Fact]
    public async Task A_model_that_becomes_known_later_applies_to_types_that_were_already_cached()
    {
        _hasTenant = false;
        await Cache.SetAsync("early", new Client());
        _hasTenant = true;
        Insert(new Client { Level = new Level(7) });

        await ReadAsync();

        (await ReadAsync()).Level.ShouldBe(new Level(7));
    }

    [Fact]
    public async Task An_ignored_navigation_that_the_query_includes_reaches_every_caller()
    {
        Insert(new Client { Branch = new() { Code = "north" } });

        await ReadAsync();

        (await ReadAsync()).Branch.ShouldNotBeNull().Code.ShouldBe("north");
    }

    [Fact]
    public async Task An_ignored_navigation_that_is_not_loaded_does_not_prevent_caching()
    {
        Insert(new Client());

        await ReadAsync();
        await ReadAsync();

        _loads.ShouldBe(1);
    }

    [Fact]
    public async Task An_ignored_object_with_an_id_is_data_if_no_model_has_it_as_an_entity()
    {
        var error = await Assert.ThrowsAsync<NotSupportedException>(
            () => Cache.SetAsync("roles", new Login { Roles = [new Role(7)] }).AsTask());

        error.Message.ShouldContain("Login.Roles");
    }

    private void Insert(Client client)
    {
        Use(db => db.Database.EnsureCreated());
        Use(db => db.Add(client).Context.SaveChanges());
    }

    private ValueTask<Client> ReadAsync() => Cache.GetOrCreateAsync("client", _ =>
    {
        _loads++;
        return ValueTask.FromResult(Use(db => db.Set<Client>().Include(client => client.Branch).Single()));
    });

    private T Use<T>(Func<BankContext, T> action)
    {
        using IServiceScope scope = _host.Services.CreateScope();
        return action(scope.ServiceProvider.GetRequiredService<BankContext>());
    }

    internal sealed class Client
    {
        public int Id { get; set; }

        public string? Office { get; set; }

        [JsonIgnore]
        public Branch? Branch { get; set; }

        [JsonIgnore]
        public List<Address> Addresses { get; set; } = [];

        [JsonIgnore]
        public Card? Card { get; set; }

        [JsonIgnore]
        public Level? Level { get; set; }

        [JsonIgnore]
        public Enumeration? Rank { get; set; }

        [JsonIgnore]
        public Settings Settings { get; set; } = new();

        [JsonIgnore]
        public Passport Passport { get; set; } = new();

        public string Describe() =>
            $"{Addresses.Count} {Card?.Number} {Level} {Rank} {Settings.Level} {Passport.Id}";
    }

    internal sealed class Login
    {
        [JsonIgnore]
        public List<Role> Roles { get; set; } = [];
    }

    internal sealed record Role(int Id);

    internal abstract record Enumeration(int Id);

    internal sealed record Level(int Id) : Enumeration(Id);

    internal sealed class Branch
    {
        public string Code { get; set; } = "";
    }

    internal sealed class Address
    {
        public int Id { get; set; }

        public string Street { get; set; } = "";
    }

    internal sealed class Card
    {
        public string Number { get; set; } = "";

        public Client? Holder { get; set; }
    }

    internal sealed class Settings
    {
        public Level Level { get; set; } = new(0);
    }

    internal sealed class Passport
    {
        public int Id { get; set; }
    }

    internal sealed class BankContext(DbContextOptions<BankContext> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Branch>().HasKey(branch => branch.Code);
            var client = modelBuilder.Entity<Client>();
            client.HasOne(each => each.Branch).WithMany().HasForeignKey(each => each.Office);
            client.OwnsMany(each => each.Addresses).ToJson();
            client.OwnsOne(each => each.Card).WithOwner(card => card.Holder);
            client.Property(each => each.Level).HasConversion(level => level!.Id, id => new Level(id));
            client.Property(each => each.Rank).HasConversion(rank => rank!.Id, id => new Level(id));
            client.Property(each => each.Settings)
                .HasConversion(settings => settings.Level.Id, id => new Settings { Level = new Level(id) });
            client.ComplexProperty(each => each.Passport);
        }
    }
}
