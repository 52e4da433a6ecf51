using System.Data.Common;
using Dapper;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests factories that use a connection which was taken from a context before the cache call.</summary>
public sealed class CapturedConnectionTests(Databases databases) : IClassFixture<Databases>
{
    private const int Stale = -1;

    private static readonly PinyonEntryOptions FailSafe = new() { IsFailSafeEnabled = true };

    private static readonly PinyonEntryOptions Soft =
        new() { IsFailSafeEnabled = true, FactorySoftTimeout = TimeSpan.FromMilliseconds(50) };

    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Theory]
    [InlineData(DatabaseKind.Sqlite, false)]
    [InlineData(DatabaseKind.PostgreSql, false)]
    [InlineData(DatabaseKind.PostgreSql, true)]
    [InlineData(DatabaseKind.MySql, false)]
    public async Task A_result_from_the_connection_of_the_next_request_is_not_shared(DatabaseKind kind, bool isOpen)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        using var abort = new CancellationTokenSource();
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        ShopContext first = shop.Open();
        DbConnection connection = first.Database.GetDbConnection();
        Task<int> aborted = cache.GetOrCreateAsync("value", LoadAsync, cancellationToken: abort.Token).AsTask();
        await _started.Task;
        Task<int> waiting = cache.GetOrCreateAsync("value", _ => new ValueTask<int>(1)).AsTask();

        await abort.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => aborted);
        await first.DisposeAsync();
        await using ShopContext second = shop.Open();
        second.Database.GetDbConnection().ShouldBeSameAs(connection);
        if (isOpen) await second.Database.OpenConnectionAsync();
        _resumed.SetResult();

        (await waiting).ShouldBe(1);
        await ended.Task;
        (await cache.TryGetAsync<int>("value")).ShouldBe((true, 1));

        async ValueTask<int> LoadAsync(CancellationToken _)
        {
            _started.SetResult();
            await _resumed.Task;
            try
            {
                return await connection.QuerySingleAsync<int>("SELECT 2");
            }
            finally
            {
                ended.SetResult();
            }
        }
    }

    [Theory]
    [InlineData(DatabaseKind.PostgreSql, false)]
    [InlineData(DatabaseKind.PostgreSql, true)]
    [InlineData(DatabaseKind.MySql, false)]
    [InlineData(DatabaseKind.MySql, true)]
    public async Task A_factory_with_its_own_connection_completes_in_the_background(DatabaseKind kind, bool isObserved)
    {
        await using Shop shop = await StartWithExpiredValueAsync(kind);
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        await using ShopContext request = shop.Open();
        await request.Database.GetDbConnection().OpenAsync();

        (await cache.GetOrCreateAsync("value", LoadAsync, Soft)).ShouldBe(Stale);
        _resumed.SetResult();

        await Wait.UntilAsync(async () => await cache.TryGetAsync<int>("value") == (true, 2));

        async ValueTask<int> LoadAsync(CancellationToken _)
        {
            await _resumed.Task;
            await using ShopContext own = isObserved ? shop.Open() : shop.OpenUnobserved();
            return await own.Database.GetDbConnection().QuerySingleAsync<int>("SELECT 2");
        }
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, false)]
    [InlineData(false, true)]
    public async Task A_deadlock_on_MySQL_does_not_lose_the_transaction_in_silence(bool isTakenEarlier, bool hasTimeout)
    {
        await using Shop shop = await StartWithExpiredValueAsync(DatabaseKind.MySql);
        await using ShopContext db = shop.Open();
        DbConnection? earlier = isTakenEarlier ? db.Database.GetDbConnection() : null;
        await using ShopContext rival = shop.OpenUnobserved();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        await db.Database.ExecuteSqlAsync($"UPDATE Products SET Cents = 7 WHERE Id = 1");

        // The database rolls back the transaction that has changed fewer rows.
        await using IDbContextTransaction larger = await rival.Database.BeginTransactionAsync();
        await rival.Database.ExecuteSqlAsync($"UPDATE Offers SET Cents = 7");
        var soft = new PinyonEntryOptions { IsFailSafeEnabled = true, FactorySoftTimeout = TimeSpan.FromSeconds(2) };
        Task blocked = CauseDeadlockAsync();

        Exception? error = await Record.ExceptionAsync(async () =>
        {
            await shop.Get<PinyonHybridCache>().GetOrCreateAsync("value", LoadAsync, hasTimeout ? soft : FailSafe);
            await transaction.CommitAsync();
        });

        await blocked;
        error.ShouldBeAssignableTo<DbException>().ShouldNotBeNull().Message.ShouldContain("Deadlock");

        async Task CauseDeadlockAsync()
        {
            if (hasTimeout) await Task.Delay(1.5 * soft.FactorySoftTimeout.Value, TimeProvider.System);
            await rival.Database.ExecuteSqlAsync($"UPDATE Products SET Cents = 8 WHERE Id = 1");
        }

        async ValueTask<int> LoadAsync(CancellationToken _) => await (earlier ?? db.Database.GetDbConnection())
            .QuerySingleAsync<int>("SELECT Cents FROM Offers WHERE Id = 1 FOR UPDATE");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Fail_safe_does_not_hide_a_failure_in_a_transaction_on_PostgreSQL(bool isConnectionGiven)
    {
        await using Shop shop = await StartWithExpiredValueAsync(DatabaseKind.PostgreSql);
        await using ShopContext source = shop.OpenUnobserved();
        await using PricingContext db = shop.Get<IDbContextFactory<PricingContext>>().CreateDbContext();
        if (isConnectionGiven) db.Database.SetDbConnection(source.Database.GetDbConnection());
        DbConnection connection = db.Database.GetDbConnection();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();

        await Should.ThrowAsync<DbException>(async () => await shop.Get<PinyonHybridCache>()
            .GetOrCreateAsync("value", async _ => await connection.QuerySingleAsync<int>("SELECT 1 / 0"), FailSafe));
    }

    private async Task<Shop> StartWithExpiredValueAsync(DatabaseKind kind)
    {
        Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        await shop.Get<PinyonHybridCache>().SetAsync("value", Stale, FailSafe);
        await shop.Get<PinyonHybridCache>().ExpireAsync("value");
        return shop;
    }
}
