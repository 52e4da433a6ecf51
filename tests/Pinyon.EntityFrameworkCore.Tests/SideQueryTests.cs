using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Transactions;
using Dapper;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Injects faults into the queries that Pinyon itself sends on the application's connection.</summary>
public sealed class SideQueryTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private const string Write = """UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1""";
    private const string Stall = "pg_sleep(3)";
    private const string Cancel = "pg_cancel_backend(pg_backend_pid()), pg_sleep(30)";
    private const string Break = "pg_terminate_backend(pg_backend_pid()), pg_sleep(30)";

    private static readonly TransactionOptions ReadCommitted =
        new() { IsolationLevel = System.Transactions.IsolationLevel.ReadCommitted };

    public static MatrixTheoryData<string, bool> Failures => new([Cancel, Break], [false, true]);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_transaction_commits_after_a_stalled_proof_even_if_the_token_is_cancelled(bool isCancelled)
    {
        await using Shop shop = await StartAsync(beforeProof: Stall);
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        await db.Database.GetDbConnection().ExecuteAsync(Write);
        using var cancellation = new CancellationTokenSource();

        ValueTask<int> read = shop.Get<PinyonHybridCache>()
            .GetOrCreateAsync("labels", async _ => await db.Labels.CountAsync(cancellation.Token));
        await WaitForSessionAsync(shop, "PgSleep");
        if (isCancelled) await cancellation.CancelAsync();
        (await read).ShouldBe(3);
        await transaction.CommitAsync();

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Fact]
    public async Task A_caller_that_is_cancelled_during_the_proof_can_use_its_connection_again()
    {
        await using Shop shop = await StartAsync(beforeProof: Stall);
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        await db.Database.GetDbConnection().ExecuteAsync(Write);
        using var cancellation = new CancellationTokenSource();
        Task<int> read = shop.Get<PinyonHybridCache>().GetOrCreateAsync(
            "labels", async token => await db.Labels.CountAsync(token), cancellationToken: cancellation.Token).AsTask();
        await WaitForSessionAsync(shop, "PgSleep");

        await cancellation.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => read);
        ((NpgsqlConnection)db.Database.GetDbConnection()).FullState.ShouldBe(ConnectionState.Open);
        await transaction.CommitAsync();
        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_later_write_commits_after_a_hidden_failure_of_the_proof(bool isAmbient)
    {
        await using Shop shop = await StartAsync(beforeProof: Cancel);

        await Should.ThrowAsync<Exception>(() => CommitAsync(shop, isAmbient, async db =>
        {
            await db.Database.OpenConnectionAsync();
            await Should.ThrowAsync<DbException>(() => shop.ReadAsync("labels", _ => db.Labels.Count()));
            await db.Database.GetDbConnection().ExecuteAsync(Write);
        }));

        (await shop.ReadPriceAsync(1)).ShouldBe(0);
    }

    [Fact]
    public async Task A_context_that_joins_a_transaction_after_a_failed_proof_cannot_commit_it()
    {
        await using Shop shop = await StartAsync(beforeProof: Cancel);
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        await Should.ThrowAsync<DbException>(() => shop.ReadAsync("labels", _ => db.Labels.Count()));
        await using ShopContext other = new(
            new DbContextOptionsBuilder<ShopContext>(shop.Get<DbContextOptions<ShopContext>>())
                .UseNpgsql((string?)null).UseNpgsql(db.Database.GetDbConnection()).Options);

        await other.Database.UseTransactionAsync(transaction.GetDbTransaction());

        await Should.ThrowAsync<DbException>(() => transaction.CommitAsync());
    }

    [Theory]
    [InlineData(Stall, false)]
    [InlineData(Cancel, false)]
    [InlineData(Cancel, true)]
    [InlineData(Break, true)]
    public async Task A_proof_that_fails_or_exceeds_the_command_timeout_fails_the_query(string fault, bool isAsync)
    {
        await using Shop shop = await StartAsync(beforeProof: fault);
        await using ShopContext db = shop.Open();
        if (fault is Stall) db.Database.SetCommandTimeout(1);
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();

        await Should.ThrowAsync<DbException>(async () => await shop.Get<PinyonHybridCache>().GetOrCreateAsync(
            "labels", async token => isAsync ? await db.Labels.CountAsync(token) : db.Labels.Count()));
    }

    [Theory]
    [MemberData(nameof(Failures))]
    public async Task A_commit_fails_if_fail_safe_has_hidden_a_failed_proof(string fault, bool isAmbient)
    {
        await using Shop shop = await StartAsync(beforeProof: fault);
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        var failSafe = new PinyonEntryOptions { IsFailSafeEnabled = true };
        await cache.SetAsync("labels", -1, failSafe);
        await cache.ExpireAsync("labels");
        int count = 0;

        await Should.ThrowAsync<Exception>(() => CommitAsync(shop, isAmbient, async db =>
        {
            await db.Database.OpenConnectionAsync();
            await db.Database.GetDbConnection().ExecuteAsync(Write);
            count = await cache.GetOrCreateAsync("labels", async token => await db.Labels.CountAsync(token), failSafe);
        }));

        (count, await shop.ReadPriceAsync(1)).ShouldBe((-1, 0));
    }

    [Theory]
    [MemberData(nameof(Failures))]
    public async Task A_transaction_that_is_known_to_have_written_gets_no_proof(string fault, bool isAmbient)
    {
        await using Shop shop = await StartAsync(beforeProof: fault);

        await CommitAsync(shop, isAmbient, async db =>
        {
            Workload.Changes["update by key"](db, 1, 7);
            await shop.ReadAsync("labels", _ => db.Labels.Count());
        });

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("labels")).Found.ShouldBeFalse();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_transaction_that_ADO_NET_commits_gets_no_proof(bool isPassedToContext)
    {
        await using Shop shop = await StartAsync(beforeProof: Cancel);
        await using ShopContext db = shop.Open();
        await db.Database.OpenConnectionAsync();
        await using DbTransaction transaction = await db.Database.GetDbConnection().BeginTransactionAsync();
        if (isPassedToContext) await db.Database.UseTransactionAsync(transaction);
        await db.Database.GetDbConnection().ExecuteAsync(Write);

        await shop.ReadAsync("labels", _ => db.Labels.Count());
        await transaction.CommitAsync();

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Fact]
    public async Task A_commit_invalidates_while_the_read_after_it_is_stalled()
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();
        await using ShopContext blocker = shop.OpenUnobserved();
        await InjectBeforeReadAsync(shop, "pg_advisory_xact_lock(1)");
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        Workload.Changes["update by key"](db, 1, 7);
        db.Database.SetCommandTimeout(0);
        await using IDbContextTransaction blocking = await blocker.Database.BeginTransactionAsync();
        await blocker.Database.ExecuteSqlAsync($"SELECT pg_advisory_xact_lock(1)");

        Task commit = transaction.CommitAsync();

        await Wait.UntilAsync(async () => !await shop.HasPriceAsync(1));
        commit.IsCompleted.ShouldBeFalse();
        await blocking.RollbackAsync();
        await commit;
    }

    [Fact]
    public async Task A_query_that_aborts_its_transaction_throws_its_own_error()
    {
        await using Shop shop = await StartAsync();
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();

        PostgresException error = await Should.ThrowAsync<PostgresException>(() => shop.ReadAsync("quotients", _ =>
            db.Database.SqlQueryRaw<int>("SELECT 1 / (3 - n) FROM generate_series(1, 3) n").ToList()));

        error.SqlState.ShouldBe(PostgresErrorCodes.DivisionByZero);
    }

    [Fact]
    public async Task A_buffered_query_that_ends_while_another_uses_the_connection_succeeds_uncached()
    {
        await using Shop shop = await StartAsync();

        await CommitAsync(shop, isAmbient: false, db => shop.ReadAsync("price:1", _ =>
        {
            using IEnumerator<Label> streamed = db.Labels.AsNoTracking().AsEnumerable().GetEnumerator();
            return db.Brands.AsSplitQuery().AsEnumerable().Count(brand => brand.Id == 1 && streamed.MoveNext());
        }));

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_commit_succeeds_and_invalidates_if_the_read_after_it_stalls_or_breaks(bool breaks, bool isAsync)
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();
        await InjectBeforeReadAsync(shop, breaks ? Break : Stall);
        await db.Database.OpenConnectionAsync();
        DbConnection connection = db.Database.GetDbConnection();
        await using (IDbContextTransaction transaction = await db.Database.BeginTransactionAsync())
        {
            Workload.Changes["update by key"](db, 1, 7);

            if (isAsync) await transaction.CommitAsync();
            else transaction.Commit();
        }

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
        connection.State.ShouldBe(breaks ? ConnectionState.Closed : ConnectionState.Open);
    }

    [Fact]
    public async Task No_read_can_abort_a_transaction_that_a_wrapped_connection_hides()
    {
        string database = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(database);
        await using var connection = new NpgsqlConnection(database);
        await using ShopContext db = new(
            new DbContextOptionsBuilder<ShopContext>(shop.Get<DbContextOptions<ShopContext>>())
                .UseNpgsql((string?)null).UseNpgsql(new WrappedConnection(connection)).Options);
        await connection.OpenAsync();
        await using DbTransaction transaction = await connection.BeginTransactionAsync();
        await connection.ExecuteAsync("""
            CREATE ROLE writer; GRANT UPDATE, SELECT ("Id") ON "Products" TO writer; SET LOCAL ROLE writer
            """);

        Workload.Changes["update by key"](db, 1, 7);
        await transaction.CommitAsync();

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    private static async Task CommitAsync(Shop shop, bool isAmbient, Func<ShopContext, Task> work)
    {
        using TransactionScope? ambient = isAmbient
            ? new(TransactionScopeOption.Required, ReadCommitted, TransactionScopeAsyncFlowOption.Enabled)
            : null;
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction? transaction = isAmbient ? null : await db.Database.BeginTransactionAsync();
        await work(db);
        if (isAmbient) ambient!.Complete();
        else await transaction!.CommitAsync();
    }

    private static async Task WaitForSessionAsync(Shop shop, string waitEvent)
    {
        await using ShopContext db = shop.OpenUnobserved();
        await Wait.UntilAsync(() => db.Database.GetDbConnection().ExecuteScalarAsync<bool>(
            "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = @waitEvent", new { waitEvent }));
    }

    // Shadows the function with which the read after a commit begins.
    private static async Task InjectBeforeReadAsync(Shop shop, string fault)
    {
        await using ShopContext db = shop.OpenUnobserved();
        await db.Database.GetDbConnection().ExecuteAsync($"""
            CREATE FUNCTION set_config(text, text, bool) RETURNS text LANGUAGE sql AS 'SELECT {fault}; SELECT $2'
            """);
    }

    // Shadows a function of the proof query. A timeout breaks the connection, as it does if the whole server stalls.
    private async Task<Shop> StartAsync(string beforeProof = "1")
    {
        string database = await postgres.NewDatabaseAsync("Search Path=public,pg_catalog;Cancellation Timeout=-1");
        Shop shop = await Shop.StartAsync(database);
        await using ShopContext db = shop.OpenUnobserved();
        await db.Database.GetDbConnection().ExecuteAsync($"""
            CREATE FUNCTION pg_current_xact_id_if_assigned() RETURNS xid8 LANGUAGE sql
            AS 'SELECT {beforeProof}; SELECT pg_catalog.pg_current_xact_id_if_assigned()'
            """);
        await shop.ReadCountersAsync();
        return shop;
    }

    /// <summary>Hides the driver's connection, as a profiler does.</summary>
    private sealed class WrappedConnection(DbConnection inner) : DbConnection
    {
        [AllowNull]
        public override string ConnectionString
        {
            get => inner.ConnectionString;
            set => inner.ConnectionString = value;
        }

        public override string Database => inner.Database;

        public override string DataSource => inner.DataSource;

        public override string ServerVersion => inner.ServerVersion;

        public override ConnectionState State => inner.State;

        public override void ChangeDatabase(string databaseName) => inner.ChangeDatabase(databaseName);

        public override void Open() => inner.Open();

        public override void Close() => inner.Close();

        protected override DbCommand CreateDbCommand() => inner.CreateCommand();

        protected override DbTransaction BeginDbTransaction(System.Data.IsolationLevel isolationLevel) =>
            inner.BeginTransaction(isolationLevel);
    }
}
