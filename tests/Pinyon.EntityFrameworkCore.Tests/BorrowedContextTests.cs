using System.Data.Common;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests factories that outlive the call that started them, with its database context or their own.</summary>
public sealed class BorrowedContextTests(PostgresServer postgres) : IClassFixture<PostgresServer>, IAsyncDisposable
{
    private const int Stale = -1;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    private static readonly PinyonEntryOptions Soft =
        new() { IsFailSafeEnabled = true, FactorySoftTimeout = TimeSpan.FromMilliseconds(50) };

    private readonly CommandSpy _commands = new();
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _abort = new();
    private Shop _shop = null!;

    public static MatrixTheoryData<bool, string, string> Routes => new(
        [false, true], ["pool", "pooled factory", "plain"], ["single", "batch", "nested", "resolved late"]);

    public static MatrixTheoryData<string, bool> OwnContexts => new(["pool", "pooled factory", "plain"], [false, true]);

    private PinyonHybridCache Cache => _shop.Get<PinyonHybridCache>();

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task A_waiter_runs_its_own_factory_after_the_first_request_is_aborted(
        bool usesPostgres, string registration, string route)
    {
        await StartAsync(registration, usesPostgres);
        Request first = Begin(tenant: 1);
        if (route is not "resolved late") _ = first.Db;
        Task<int> aborted = GetAsync(route, () => PauseAndReadAsync(first.Db, ReadAsync), null, _abort.Token);
        await _started.Task;
        Task<int> waiting = Cache.GetOrCreateAsync("price", _ => ReadInOwnScopeAsync(tenant: 1)).AsTask();

        await _abort.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => aborted);
        await first.DisposeAsync();
        await using Request second = Begin(tenant: 2);
        _ = second.Db;
        _resumed.SetResult();
        await _ended.Task;

        (await waiting).ShouldBe(100);
        _commands.Count.ShouldBe(1);
        (await Cache.TryGetAsync<int>("inner")).Found.ShouldBeFalse();
    }

    [Theory]
    [InlineData("query")]
    [InlineData("Find")]
    [InlineData("Local")]
    [InlineData("Dapper")]
    [InlineData("raw command")]
    [InlineData("transaction")]
    [InlineData("add")]
    [InlineData("save")]
    public async Task A_background_factory_cannot_use_a_context_that_another_request_has_leased(string how)
    {
        await StartAsync("pool");
        await ExpireAsync();
        await using (Request first = Begin(tenant: 1))
        {
            TenantContext db = first.Db;
            (await GetAsync("single", () => PauseAndReadAsync(db, UseAsync), Soft)).ShouldBe(Stale);
        }

        await using Request second = Begin(tenant: 2);
        await second.Db.Offers.FindAsync(2);
        _resumed.SetResult();
        await _ended.Task;

        (await Cache.GetOrCreateAsync("price", _ => ReadInOwnScopeAsync(tenant: 1))).ShouldBe(100);

        // The factory hides the error, and its result must be discarded nevertheless.
        async Task<int> UseAsync(TenantContext db)
        {
            Exception? error = await Record.ExceptionAsync(() => how switch
            {
                "Find" => db.Offers.FindAsync(2).AsTask(),
                "Local" => Task.FromResult(db.Offers.Local.ToList()),
                "Dapper" => db.Database.GetDbConnection().ExecuteScalarAsync<int>("SELECT 1"),
                "raw command" => db.Database.ExecuteSqlAsync($"SELECT 1"),
                "transaction" => db.Database.BeginTransactionAsync(),
                "add" => db.AddAsync(new PriceRow()).AsTask(),
                "save" => db.SaveChangesAsync(),
                _ => (Task)ReadAsync(db),
            });
            error.ShouldNotBeNull().ShouldBeAssignableTo<OperationCanceledException>();
            return 0;
        }
    }

    [Theory]
    [InlineData("single", "async")]
    [InlineData("single", "sync")]
    [InlineData("batch", "async")]
    [InlineData("nested", "async")]
    public async Task A_caller_that_gives_up_cancels_the_query_and_can_use_its_context(string route, string how)
    {
        await StartAsync("pool", usesPostgres: true);
        await using Request request = Begin(tenant: 1);
        TenantContext db = request.Db;
        Task<int> call = GetAsync(route, () => SleepAsync(db, isAsync: how is "async"), null, _abort.Token);
        await Wait.UntilAsync(IsSleepingAsync);

        await _abort.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call.WaitAsync(Patience));
        (await IsSleepingAsync()).ShouldBeFalse();
        (await ReadAsync(db)).ShouldBe(100);
    }

    [Fact]
    public async Task A_caller_that_gives_up_waits_until_EF_Core_has_ended_the_cancelled_operation()
    {
        _shop = await Shop.StartAsync(await postgres.NewDatabaseAsync(), configure: pinyon =>
        {
            pinyon.AddEntityFrameworkCore<TenantContext>();
            pinyon.Services.AddDbContext<TenantContext>(options =>
            {
                _shop.UseDatabase(options);
                options.UseNpgsql(npgsql => npgsql.ExecutionStrategy(each => new LingeringStrategy(each)));
            });
        });
        await using Request request = Begin(tenant: 1);
        TenantContext db = request.Db;
        Task<int> call = GetAsync("single", () => SleepAsync(db, isAsync: true), null, _abort.Token);
        await Wait.UntilAsync(IsSleepingAsync);

        await _abort.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call.WaitAsync(Patience));
        (await ReadAsync(db)).ShouldBe(100);
    }

    [Theory]
    [InlineData("pool")]
    [InlineData("pooled factory")]
    [InlineData("plain")]
    public async Task The_end_of_a_request_cancels_the_query_on_a_context_that_its_factory_resolved(string registration)
    {
        await StartAsync(registration, usesPostgres: true);
        await ExpireAsync();
        Request request = Begin(tenant: 1);
        (await GetAsync("single", () => SleepAsync(request.Db, isAsync: true), Soft)).ShouldBe(Stale);
        await Wait.UntilAsync(IsSleepingAsync);

        await request.DisposeAsync().AsTask().WaitAsync(Patience);

        (await IsSleepingAsync()).ShouldBeFalse();
        (await Cache.GetOrCreateAsync("price", _ => ReadInOwnScopeAsync(tenant: 1))).ShouldBe(100);
    }

    [Theory]
    [InlineData("pool")]
    [InlineData("plain")]
    public async Task A_request_takes_back_the_context_that_its_background_factory_resolved(string registration)
    {
        await StartAsync(registration, usesPostgres: true);
        await ExpireAsync();
        await using Request request = Begin(tenant: 1);
        (await GetAsync("single", () => SleepAsync(request.Db, isAsync: true), Soft)).ShouldBe(Stale);
        await Wait.UntilAsync(IsSleepingAsync);

        (await ReadAsync(request.Db)).ShouldBe(100);

        (await IsSleepingAsync()).ShouldBeFalse();
    }

    [Theory]
    [InlineData("Add")]
    [InlineData("Attach")]
    [InlineData("Update")]
    [InlineData("Local")]
    [InlineData("DetectChanges")]
    [InlineData("Clear")]
    public async Task A_request_takes_back_its_context_before_it_uses_the_change_tracker(string how)
    {
        await StartAsync("plain", usesPostgres: true);
        await ExpireAsync();
        await using Request request = Begin(tenant: 1);
        (await GetAsync("single", () => SleepAsync(request.Db, isAsync: true), Soft)).ShouldBe(Stale);
        await Wait.UntilAsync(IsSleepingAsync);

        if (how is "Add") request.Db.Add(new PriceRow());
        if (how is "Attach") request.Db.Attach(new PriceRow());
        if (how is "Update") request.Db.Update(new PriceRow());
        if (how is "Local") request.Db.Offers.Local.FindEntry(1);
        if (how is "DetectChanges") request.Db.ChangeTracker.DetectChanges();
        if (how is "Clear") request.Db.ChangeTracker.Clear();

        (await IsSleepingAsync()).ShouldBeFalse();
    }

    [Fact]
    public async Task A_caller_that_gives_up_waits_until_the_factory_has_closed_its_reader()
    {
        await StartAsync("pool");
        await using Request request = Begin(tenant: 1);
        TenantContext db = request.Db;
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<int> call = Cache.GetOrCreateAsync("price", StreamAsync, cancellationToken: _abort.Token).AsTask();
        await _started.Task;

        await _abort.CancelAsync();
        await cancelled.Task;

        (await Cache.TryGetAsync<int>("price")).Found.ShouldBeFalse();
        call.IsCompleted.ShouldBeFalse();
        _resumed.SetResult();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);

        async ValueTask<int> StreamAsync(CancellationToken token)
        {
            await using CancellationTokenRegistration registration = token.Register(cancelled.SetResult);
            await foreach (PriceRow row in db.Offers.AsAsyncEnumerable()) await PauseAsync();
            return 0;
        }
    }

    [Theory]
    [MemberData(nameof(OwnContexts))]
    public async Task A_factory_with_its_own_context_completes_in_the_background(string registration, bool isNested)
    {
        await StartAsync(registration);
        await using (Request earlier = Begin(tenant: 2)) _ = earlier.Db;
        await ExpireAsync();

        (await GetAsync("single", LoadAsync, Soft)).ShouldBe(Stale);
        _resumed.SetResult();

        await Wait.UntilAsync(async () => await Cache.TryGetAsync<int>("price") == (true, 100));

        async Task<int> LoadAsync()
        {
            await using Request own = Begin(tenant: 1);
            await ReadAsync(own.Db);
            await PauseAsync();
            return isNested ? await Cache.GetOrCreateAsync("inner", async _ => await ReadAsync(own.Db)) : 100;
        }
    }

    [Theory]
    [InlineData("pool")]
    [InlineData("plain")]
    public async Task A_borrowing_factory_that_always_exceeds_the_soft_timeout_renews_its_entry(string registration)
    {
        await StartAsync(registration);
        await ExpireAsync();

        await Wait.UntilAsync(async () =>
        {
            await using Request request = Begin(tenant: 1);
            TenantContext db = request.Db;
            return await GetAsync("single", () => ReadSlowlyAsync(db), Soft) == 100;
        });

        static async Task<int> ReadSlowlyAsync(TenantContext db)
        {
            await Task.Delay(Soft.FactorySoftTimeout!.Value * 4, TimeProvider.System);
            return await ReadAsync(db);
        }
    }

    [Theory]
    [InlineData("pool")]
    [InlineData("plain")]
    public async Task An_eager_refresh_with_a_borrowed_context_sends_no_query_and_does_not_fail(string registration)
    {
        await StartAsync(registration);
        var eager = new PinyonEntryOptions { EagerRefreshThreshold = 0.000001 };
        await Cache.SetAsync("price", 100, eager);
        await Wait.UntilAsync(async () =>
        {
            await using Request first = Begin(tenant: 1);
            TenantContext db = first.Db;
            await GetAsync("single", () => PauseAndReadAsync(db, ReadAsync), eager);
            return _started.Task.IsCompleted;
        });

        await using Request second = Begin(tenant: 2);
        _ = second.Db;
        _resumed.SetResult();
        await _ended.Task;

        _commands.Count.ShouldBe(0);
        await Wait.UntilAsync(() => _shop.GetNotices().Contains("borrowed_context"));
        (await Cache.TryGetAsync<int>("price")).ShouldBe((true, 100));
        _shop.Get<PinyonNode>().GetGroup("hybrid").Statistics.LocalLoadErrors.ShouldBe(0);
    }

    [Fact]
    public async Task The_result_of_a_call_that_its_request_has_not_awaited_is_not_shared()
    {
        await StartAsync("pool");
        Task<int> forgotten;
        await using (Request first = Begin(tenant: 1))
        {
            TenantContext db = first.Db;
            forgotten = GetAsync("single", () => PauseAndReadAsync(db, ReadAsync), options: null);
        }

        await using Request second = Begin(tenant: 2);
        _ = second.Db;
        _resumed.SetResult();
        await forgotten;

        (await Cache.TryGetAsync<int>("price")).Found.ShouldBeFalse();
    }

    public async ValueTask DisposeAsync()
    {
        _abort.Dispose();
        await _shop.DisposeAsync();
    }

    private static Task<int> ReadAsync(TenantContext db) => db.Offers.Select(offer => offer.Cents).SingleAsync();

    private static async Task<int> SleepAsync(TenantContext db, bool isAsync)
    {
        IQueryable<int> query = db.Database.SqlQueryRaw<int>("SELECT 0 FROM pg_sleep(25)");
        return (isAsync ? await query.ToListAsync() : [.. query])[0];
    }

    private async Task<bool> IsSleepingAsync()
    {
        await using ShopContext db = _shop.OpenUnobserved();
        return await db.Database.GetDbConnection().ExecuteScalarAsync<bool>(
            "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()");
    }

    private async Task<int> GetAsync(
        string route, Func<Task<int>> load, PinyonEntryOptions? options, CancellationToken token = default)
    {
        if (route is not "batch") return await Cache.GetOrCreateAsync("price", LoadAsync, options, null, token);

        PinyonBatchFactory<int> batch = async (_, _, _) => new Dictionary<string, int> { ["price"] = await load() };
        return (await Cache.GetOrCreateAsync(["price", "other"], batch, options, null, token))["price"];

        ValueTask<int> LoadAsync(CancellationToken _) => route is "nested"
            ? Cache.GetOrCreateAsync("inner", async _ => await load(), cancellationToken: CancellationToken.None)
            : new(load());
    }

    private async Task ExpireAsync()
    {
        await Cache.SetAsync("price", Stale, Soft);
        await Cache.ExpireAsync("price");
    }

    private Task PauseAsync()
    {
        _started.TrySetResult();
        return _resumed.Task;
    }

    private async Task<int> PauseAndReadAsync(TenantContext db, Func<TenantContext, Task<int>> read)
    {
        await PauseAsync();
        try
        {
            return await read(db);
        }
        catch (ShouldAssertException exception)
        {
            _ended.TrySetException(exception);
            throw;
        }
        finally
        {
            _ended.TrySetResult();
        }
    }

    private async ValueTask<int> ReadInOwnScopeAsync(int tenant)
    {
        await using Request own = Begin(tenant);
        return await ReadAsync(own.Db);
    }

    private Request Begin(int tenant) => new(_shop.Instances[0].Services.CreateAsyncScope(), tenant);

    private async Task StartAsync(string registration, bool usesPostgres = false)
    {
        _shop = await Shop.StartAsync(usesPostgres ? await postgres.NewDatabaseAsync() : null, configure: pinyon =>
        {
            if (registration is "pool") pinyon.Services.AddDbContextPool<TenantContext>(Configure);
            pinyon.AddEntityFrameworkCore<TenantContext>();
            if (registration is "pooled factory") pinyon.Services.AddPooledDbContextFactory<TenantContext>(Configure);
            if (registration is "plain") pinyon.Services.AddDbContext<TenantContext>(Configure);
        });

        void Configure(DbContextOptionsBuilder options) => _shop.UseDatabase(options.AddInterceptors(_commands));
    }

    /// <summary>Shows a tenant only the offer whose ID is the tenant's.</summary>
    internal sealed class TenantContext(DbContextOptions<TenantContext> options) : DbContext(options)
    {
        public int Tenant { get; set; }

        public DbSet<PriceRow> Offers => Set<PriceRow>();

        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<PriceRow>().HasQueryFilter(offer => offer.Id == Tenant);
    }

    /// <summary>Pauses between the failure of a command and the end of its operation, as a busy machine can.</summary>
    private sealed class LingeringStrategy(ExecutionStrategyDependencies dependencies) : IExecutionStrategy
    {
        public bool RetriesOnFailure => false;

        public TResult Execute<TState, TResult>(
            TState state,
            Func<DbContext, TState, TResult> operation,
            Func<DbContext, TState, ExecutionResult<TResult>>? verifySucceeded) =>
            operation(dependencies.CurrentContext.Context, state);

        public async Task<TResult> ExecuteAsync<TState, TResult>(
            TState state,
            Func<DbContext, TState, CancellationToken, Task<TResult>> operation,
            Func<DbContext, TState, CancellationToken, Task<ExecutionResult<TResult>>>? verifySucceeded,
            CancellationToken cancellationToken = default)
        {
            try
            {
                return await operation(dependencies.CurrentContext.Context, state, cancellationToken);
            }
            catch (Exception)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(300), TimeProvider.System, CancellationToken.None);
                throw;
            }
        }
    }

    /// <summary>A service scope that resolves its context on first use.</summary>
    private sealed class Request(AsyncServiceScope scope, int tenant) : IAsyncDisposable
    {
        public TenantContext Db => field ??= Resolve();

        public ValueTask DisposeAsync() => scope.DisposeAsync();

        private TenantContext Resolve()
        {
            TenantContext db = scope.ServiceProvider.GetRequiredService<TenantContext>();
            db.Tenant = tenant;
            return db;
        }
    }

    private sealed class CommandSpy : DbCommandInterceptor
    {
        private int _count;

        public int Count => _count;

        public override DbCommand CommandInitialized(CommandEndEventData eventData, DbCommand result)
        {
            Interlocked.Increment(ref _count);
            return result;
        }
    }
}
