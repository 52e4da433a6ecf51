using Microsoft.Extensions.Diagnostics.HealthChecks;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.TestKit.Processes;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests an application whose connection string names two servers, and whose first one fails.</summary>
public sealed class HostListTests(PostgresServer second) : IClassFixture<PostgresServer>, IAsyncDisposable
{
    private readonly FakeTimeProvider _clock = new();
    private TestDatabase? _first = new("postgres");
    private string _firstConnection = "";
    private string _secondConnection = "";
    private string _database = "";

    [Theory]
    [InlineData("stops")]
    [InlineData("becomes read-only")]
    public async Task Old_entries_miss_after_a_failover_although_the_application_has_sent_no_command(string how)
    {
        await using Shop shop = await StartAsync();

        if (how is "stops") await StopFirstAsync();
        else await MakeFirstReadOnlyAsync();
        _clock.Advance(TimeSpan.FromSeconds(20));

        (await ReadPriceAsync(shop)).ShouldBe(7);
        (await shop.Get<HealthCheckService>().CheckHealthAsync()).Entries["pinyon/database"].Status
            .ShouldBe(HealthStatus.Healthy);
    }

    [Fact]
    public async Task Old_entries_are_served_only_until_a_server_accepts_the_application_again()
    {
        await using Shop shop = await StartAsync();
        DatabaseMonitor monitor = shop.GetMonitor();
        await SetReadOnlyAsync(_secondConnection, true);
        await StopFirstAsync();
        _clock.Advance(TimeSpan.FromSeconds(20));
        await WaitForOutageAsync(true);
        (await shop.ReadPriceAsync(1), shop.Loads).ShouldBe((0, 1));

        await SetReadOnlyAsync(_secondConnection, false);
        await WaitForOutageAsync(false);
        _clock.Advance(TimeSpan.FromSeconds(2));

        (await ReadPriceAsync(shop)).ShouldBe(7);

        Task WaitForOutageAsync(bool expected) => Wait.UntilAsync(() =>
        {
            monitor.Demand();
            return monitor.Link.Status is LinkStatus.Outage == expected;
        });
    }

    [Fact]
    public async Task A_server_that_still_answers_confirms_nothing_after_the_application_has_left_it()
    {
        await using Shop shop = await StartAsync();
        DatabaseMonitor first = shop.GetMonitor();
        first.Demand();
        await shop.ReadCountersAsync();

        // Only new sessions get this setting, so the connection for the readings does not.
        await SetReadOnlyAsync(_firstConnection, true);
        await EndSessionsAsync(_firstConnection);
        (await ReadPriceAsync(shop, id: 2)).ShouldBe(7);
        _clock.Advance(TimeSpan.FromSeconds(20));

        (await ReadPriceAsync(shop)).ShouldBe(7);
    }

    public ValueTask DisposeAsync() => _first?.DisposeAsync() ?? default;

    // The pool still has a session of the first server, whose end fails one query.
    private static async Task<int> ReadPriceAsync(Shop shop, int id = 1)
    {
        await Record.ExceptionAsync(() => shop.ReadPriceAsync(id));
        return await shop.ReadPriceAsync(id);
    }

    private Task SetReadOnlyAsync(string connection, bool isReadOnly) => ExecuteAsync(
        $"{connection};Database=postgres",
        $"ALTER DATABASE {_database} SET default_transaction_read_only = {isReadOnly}");

    private async Task MakeFirstReadOnlyAsync()
    {
        await SetReadOnlyAsync(_firstConnection, true);
        await ExecuteAsync(
            $"{_firstConnection};Database=postgres",
            $"SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE datname = '{_database}'");
    }

    private async Task StopFirstAsync()
    {
        await _first!.DisposeAsync();
        _first = null;
    }

    // The products cost 0 on the first server and 7 on the second one. The price of product 1 is cached.
    private async Task<Shop> StartAsync()
    {
        await _first!.StartAsync();
        _secondConnection = await second.NewDatabaseAsync();
        var settings = new Npgsql.NpgsqlConnectionStringBuilder(_secondConnection);
        _database = settings.Database!;
        _firstConnection = $"{_first.Connection};Database={_database}";
        await using (await Shop.StartAsync(_secondConnection, instances: 0))
        {
            await ExecuteAsync(_secondConnection, """UPDATE "Products" SET "Cents" = 7""");
        }

        string both = $"{_firstConnection};Host=127.0.0.1:{_first.Port},127.0.0.1:{settings.Port};"
            + "Target Session Attributes=read-write;Host Recheck Seconds=0";
        Shop shop = await Shop.StartAsync(_firstConnection, configure: pinyon => pinyon.Services
            .AddSingleton<TimeProvider>(_clock).ConfigureDbContext<ShopContext>(options => options.UseNpgsql(both)));
        await EndSessionsAsync(_firstConnection);
        await shop.ReadCountersAsync();
        (await shop.ReadPriceAsync(1)).ShouldBe(0);
        return shop;
    }
}
