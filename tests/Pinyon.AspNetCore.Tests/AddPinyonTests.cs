using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.AspNetCore.Tests;

/// <summary>Nodes, groups and loaders as services, and the options that describe them.</summary>
public sealed class AddPinyonTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_group_can_be_injected_as_a_keyed_service()
    {
        using IHost host = Build(builder => builder.AddPinyon().AddGroup("users"));
        await host.StartAsync(Token);

        var reader = host.Services.GetRequiredService<UserReader>();
        await reader.Users.SetAsync("tom", new CacheValue("630"u8.ToArray()), Token);

        (await reader.Users.GetAsync("tom", Token)).ShouldNotBeNull();
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task Each_load_resolves_the_loader_service_in_its_own_scope()
    {
        using IHost host = Build(builder =>
        {
            builder.Services.AddScoped<ScopeNumber>();
            builder.AddPinyon().AddGroup<NumberLoader>("numbers");
        });
        await host.StartAsync(Token);
        var group = host.Services.GetRequiredKeyedService<CacheGroup>("numbers");

        byte[][] values = [.. await Task.WhenAll(LoadAsync(group, "a"), LoadAsync(group, "b"), LoadAsync(group, "a"))];

        values[0].ShouldBe(values[2]);
        values[0].ShouldNotBe(values[1]);
        await host.StopAsync(Token);
    }

    [Theory]
    [InlineData("PINYON", "/opt/pinyon")]
    [InlineData("PINYON_PORT", "tcp://10.0.0.7:8000")] // Kubernetes sets this for a service named pinyon.
    public void An_unrelated_environment_variable_is_ignored(string name, string value)
    {
        using IHost host = Build(builder =>
        {
            builder.Configuration.AddInMemoryCollection([new(name, value), new("Pinyon:Name", "jay")]);
            builder.AddPinyon();
        });

        host.Services.GetRequiredService<IOptions<PinyonOptions>>().Value.Name.ShouldBe("jay");
    }

    [Fact]
    public async Task Startup_reports_all_invalid_options_at_once()
    {
        using IHost host = Build(builder => builder.AddPinyon(options =>
        {
            options.MemoryBytes = 1;
            options.RequestTimeout = TimeSpan.Zero;
            options.MaxInFlightBytes = 1;
            options.MaxTypedLocalBytes = -1;
            options.AddGroup("users", group => group.ReplicaCount = 9);
        }));

        var fault = await Should.ThrowAsync<OptionsValidationException>(() => host.StartAsync(Token));

        fault.Message.ShouldContain("MemoryBytes");
        fault.Message.ShouldContain("RequestTimeout");
        fault.Message.ShouldContain("MaxInFlightBytes");
        fault.Message.ShouldContain("MaxTypedLocalBytes");
        fault.Message.ShouldContain("Group 'users': ReplicaCount");
        fault.Message.Split(Environment.NewLine).ShouldBe(["Pinyon cannot start:", .. fault.Failures]);
    }

    [Fact]
    public async Task Startup_reports_null_items_and_an_invalid_name_together()
    {
        using IHost host = Build(builder => builder.AddPinyon(options =>
        {
            options.Name = new string('a', 5000);
            options.Groups.Add(null!);
            options.AddGroup("users");
            options.Members.Add(null!);
            options.Members.Add(new Member("node1", "10.0.0.1:7946"));
            options.MaxInFlightBytes = long.MaxValue;
        }));

        var fault = await Should.ThrowAsync<OptionsValidationException>(() => host.StartAsync(Token));

        fault.Failures.ShouldBe([
            "Name must have 1 to 255 characters, not only spaces, and no unpaired surrogate or U+FFFD.",
            "Groups must not contain null.",
            "Members must not contain null.",
            fault.Failures.Last(),
        ]);
        fault.Failures.Last().ShouldStartWith("MaxInFlightBytes is 8388607.9TB, which with MemoryBytes of ");
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("node\ud83d")]
    public void An_invalid_node_name_causes_exactly_one_error(string? name) =>
        PinyonOptionsValidator.FindErrors(new PinyonOptions { Name = name! }).ShouldHaveSingleItem()
            .ShouldStartWith("Name must have 1 to 255 characters");

    [Fact]
    public void Duplicate_or_unreachable_member_addresses_are_errors()
    {
        var options = new PinyonOptions { Name = "a" };
        options.Members.Add(new Member("a", "[::1]:1"));
        options.Members.Add(new Member("b", "[0:0:0:0:0:0:0:1]:1"));
        options.Members.Add(new Member("c", "0.0.0.0:1"));

        PinyonOptionsValidator.FindErrors(options).ShouldBe(
        [
            "Members puts 'a' and 'b' at one address, [0:0:0:0:0:0:0:1]:1.",
            "Members puts 'c' at 0.0.0.0:1, an address that no other member can connect to.",
        ]);
    }

    [Theory]
    [InlineData(100, 128, 120)]
    [InlineData(-1, 200, 200)]
    [InlineData(100, 200, 300)]
    public void An_in_flight_budget_fits_if_it_is_the_default_or_within_free_memory(
        long memory, long inFlight, long available) =>
        MemoryLimit.Fits(memory << 20, inFlight << 20, available << 20).ShouldBeTrue();

    [Theory]
    [InlineData(100, 200, 299)]
    [InlineData(1, long.MaxValue >> 20, 1 << 20)]
    [InlineData(500, 129, 400)]
    public void An_in_flight_budget_larger_than_the_free_memory_does_not_fit(
        long memory, long inFlight, long available) =>
        MemoryLimit.Fits(memory << 20, inFlight << 20, available << 20).ShouldBeFalse();

    [Fact]
    public void Every_kind_of_option_is_read_from_the_configuration()
    {
        PinyonOptions options = Read(
            ("Name", "node2"),
            ("Members:node1", "10.0.0.1:7946"),
            ("Members:node2", "10.0.0.2:7946"),
            ("PeerEndpoint", "0.0.0.0:7946"),
            ("InsecurePeers", "true"),
            ("MemoryBytes", "104857600"),
            ("RequestTimeout", "00:00:05"),
            ("Groups:users:TimeToLive", "00:10:00"),
            ("Groups:users:EnableNearCache", "false"),
            ("Groups:users:Eviction", "midpoint-lru"),
            ("Groups:users:MaxEntries", "7"),
            ("Groups:docs:ReplicaCount", "1"));

        PinyonOptionsValidator.FindErrors(options).ShouldBeEmpty();
        options.Members.Select(member => member.ToString()).ShouldBe(["node1=10.0.0.1:7946", "node2=10.0.0.2:7946"]);
        (options.MemoryBytes, options.RequestTimeout).ShouldBe((100L << 20, TimeSpan.FromSeconds(5)));
        options.PeerEndpoint!.ToString().ShouldBe("0.0.0.0:7946");
        options.Groups.OrderBy(group => group.Name).ToArray().ShouldBeEquivalentTo(
            (GroupOptions[])[
                new GroupOptions { Name = "docs", ReplicaCount = 1 },
                new GroupOptions
                {
                    Name = "users",
                    TimeToLive = TimeSpan.FromMinutes(10),
                    EnableNearCache = false,
                    Eviction = EvictionPolicyKind.MidpointLru,
                    MaxEntries = 7,
                },
            ]);
    }

    [Fact]
    public void Seeds_can_be_configured_instead_of_a_member_list()
    {
        PinyonOptions options = Read(
            ("Seeds:0", "10.0.0.1:7946"), ("Seeds:1", "cache.test:1"), ("AdvertisedEndpoint", "10.0.0.2:7946"),
            ("InsecurePeers", "true"));

        PinyonOptionsValidator.FindErrors(options).ShouldBeEmpty();
        options.Seeds.ShouldBe([new HostPort("10.0.0.1", 7946), new HostPort("cache.test", 1)]);
        options.AdvertisedEndpoint.ShouldBe(new HostPort("10.0.0.2", 7946));
    }

    [Theory]
    [InlineData("Seeds:0", "10.0.0.1:1", "The machine has several IPv4 addresses, or none; set AdvertisedEndpoint")]
    [InlineData("PeerEndpoint", "0.0.0.0:1", "PeerEndpoint is 0.0.0.0:1, an address that no other member can ")]
    [InlineData("Seeds:0", "nowhere", "Pinyon:Seeds takes HOST:PORT, such as cache1:7946 or [::1]:7946, not 'nowhere'")]
    [InlineData("AdvertisedEndpoint", "10.0.0.2:1", "AdvertisedEndpoint has no effect, because this node has no")]
    [InlineData("AdvertisedEndpoint", "nowhere", "Pinyon:AdvertisedEndpoint takes HOST:PORT, such as ")]
    public void Settings_that_make_the_node_unreachable_are_rejected_with_a_fix(
        string key, string value, string fault) =>
        PinyonOptionsValidator.FindErrors(Read((key, value))).ShouldContain(text => text.StartsWith(fault));

    [Fact]
    public void Configuration_overrides_only_the_group_options_that_it_sets()
    {
        CacheLoader loader = (_, _, _) => new(LoadResult.NotFound);
        var options = new PinyonOptions();
        options.AddGroup("users", group =>
        {
            group.Loader = loader;
            group.TimeToLive = TimeSpan.FromMinutes(1);
        });

        PinyonOptionsBinder.Bind(Section(("Groups:users:TimeToLive", "00:10:00")), options);

        GroupOptions users = options.Groups.ShouldHaveSingleItem();
        (users.TimeToLive, users.Loader).ShouldBe((TimeSpan.FromMinutes(10), loader));
    }

    [Theory]
    [InlineData("MemoryBites", "1", "MemoryBites is not a setting; did you mean MemoryBytes?")]
    [InlineData("MemoryBytes", "512XB", "MemoryBytes takes a size such as 64KB, 256MB or 1GB, not '512XB'")]
    [InlineData("RequestTimeout", "3", "RequestTimeout takes a duration such as 500ms, 3s, 2m or 00:02:00, not '3'")]
    [InlineData("Members", "127.0.0.1:1", "Members takes entries of the form NAME=HOST:PORT, not '127.0.0.1:1'")]
    [InlineData("Groups", "users;tll=1s", "Groups (group 'users') tll is not a setting; did you mean ttl?")]
    [InlineData("Members:node1", "nowhere", "Members takes entries of the form NAME=HOST:PORT, not 'node1=nowhere'")]
    [InlineData("Groups:users:TTL", "1", "Groups:users:TTL is not a setting; did you mean TimeToLive?")]
    [InlineData("Groups:users:Eviction", "mru", "Groups:users:Eviction takes one of w-tinylfu, lru, ")]
    public void A_configuration_error_names_the_invalid_key(string key, string value, string fault) =>
        PinyonOptionsValidator.FindErrors(Read((key, value))).ShouldContain(text => text.Contains($"Pinyon:{fault}"));

    [Fact]
    public void The_error_for_an_unlisted_node_name_shows_the_listed_members() =>
        PinyonOptionsValidator.FindErrors(Read(("Name", "node9"), ("Members:node1", "10.0.0.1:7946")))
            .ShouldHaveSingleItem()
            .ShouldBe("Members has no entry for this node: Name is 'node9', and the list names 'node1'.");

    [Fact]
    public async Task The_node_stays_usable_until_its_host_is_disposed()
    {
        IHost host = Build(builder => builder.AddPinyon(options => options.MemoryBytes = 16 << 20));
        await host.StartAsync(Token);
        var node = host.Services.GetRequiredService<PinyonNode>();
        CacheGroup group = node.GetGroup("default");

        await host.StopAsync(Token);

        // Services that stop later may still use the node. It is disposed with the host's service provider.
        await group.SetAsync("pine", new CacheValue("nut"u8.ToArray()), Token);
        host.Dispose();
        Should.Throw<ObjectDisposedException>(() => host.Services.GetRequiredService<PinyonNode>());
    }

    [Fact]
    public void Calling_AddPinyon_twice_configures_a_single_node()
    {
        using IHost host = Build(builder =>
        {
            builder.AddPinyon().AddGroup("users");
            builder.Services.AddPinyon(options => options.AddGroup("docs"));
        });

        host.Services.GetServices<PinyonNode>().Count().ShouldBe(1);
        host.Services.GetRequiredService<PinyonNode>().GetGroup("docs").Name.ShouldBe("docs");
    }

    private static async Task<byte[]> LoadAsync(CacheGroup group, string key) =>
        (await group.GetAsync(key, Token))!.Value.Bytes.ToArray();

    private static IHost Build(Action<HostApplicationBuilder> configure)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddLogging();
        builder.Services.AddSingleton<UserReader>();
        configure(builder);
        return builder.Build();
    }

    private static PinyonOptions Read(params (string Key, string Value)[] settings)
    {
        var options = new PinyonOptions();
        PinyonOptionsBinder.Bind(Section(settings), options);
        return options;
    }

    private static IConfiguration Section(params (string Key, string Value)[] settings) =>
        new ConfigurationBuilder()
            .AddInMemoryCollection(
                settings.Select(setting => KeyValuePair.Create($"Pinyon:{setting.Key}", (string?)setting.Value)))
            .Build()
            .GetSection("Pinyon");

    private sealed class UserReader([FromKeyedServices("users")] CacheGroup users)
    {
        public CacheGroup Users => users;
    }

    private sealed class ScopeNumber
    {
        private static int _last;

        public int Number { get; } = Interlocked.Increment(ref _last);
    }

    private sealed class NumberLoader(ScopeNumber scope) : IGroupLoader
    {
        public ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken) =>
            new(LoadResult.Found(BitConverter.GetBytes(scope.Number)));
    }
}
