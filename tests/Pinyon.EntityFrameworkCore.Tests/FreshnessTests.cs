using System.Data.Common;
using System.Transactions;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>
/// Runs random queries and changes on three instances. After each commit, every cached result must equal a fresh query,
/// whether a factory or the loader of a typed group has cached it.
/// </summary>
[Collection(typeof(RunsAlone))]
[Trait("Seeds", "many")]
public sealed class FreshnessTests(Databases databases) : IClassFixture<Databases>
{
    private static readonly (string Name, int Id)[] Reads =
        [.. Workload.Queries.Keys.SelectMany(name => Enumerable.Range(1, 3).Select(id => (name, id)))];

    /// <summary>The reads that a typed group caches too: each query with one of its IDs, to limit the time.</summary>
    private static readonly (string Name, int Id)[] TypedReads = [.. Reads.Where(read => read.Id == 1)];

    private int _typedLoads;

    private enum Ending
    {
        AutoCommit,
        Commit,
        Rollback,
        AmbientCommit,
        AmbientRollback,
        AdoNetCommit,
    }

    public static MatrixTheoryData<DatabaseKind, int> Runs =>
        new(Enum.GetValues<DatabaseKind>(), Enumerable.Range(1, Tier.Size(usual: 1, full: 1, release: 2)));

    public static MatrixTheoryData<string, int> ListRuns =>
        new([.. Enum.GetNames<DatabaseKind>(), "buffered"], Enumerable.Range(1, Tier.Size(1, full: 1, release: 5)));

    [Theory]
    [MemberData(nameof(Runs))]
    public async Task Every_cached_result_is_fresh_after_each_commit(DatabaseKind kind, int seed)
    {
        // Entries do not age, so only a commit can explain a load, and no expiration can hide a missed removal.
        var clock = new FakeTimeProvider();
        await using Shop shop = await StartAsync(await databases.NewAsync(kind), clock);
        var random = new Random(seed);
        (string Change, Ending Ending)[] steps =
        [
            .. from change in Workload.Changes.Keys
               from ending in random.GetItems(Enum.GetValues<Ending>(), Tier.Size(1, 3)).Append(Ending.Commit)
               select (change, ending),
        ];
        random.Shuffle(steps);
        if (kind is DatabaseKind.MySql) steps = steps[..Tier.Size(steps.Length / 3, steps.Length)];

        foreach ((string change, Ending ending) in steps)
        {
            await ChangeAsync(shop, change, ending, random);
            await ShouldBeFreshAsync(shop, $"{change} with {ending}");
        }

        // A cache that stores nothing would also be fresh.
        (int, int) loads = (shop.Loads, _typedLoads);
        await ShouldBeFreshAsync(shop, "no change");
        (shop.Loads, _typedLoads).ShouldBe(loads);
    }

    [Theory]
    [MemberData(nameof(Runs))]
    public async Task Every_cached_result_is_fresh_after_concurrent_commits_and_loads(DatabaseKind kind, int seed)
    {
        await using Shop shop = await StartAsync(await databases.NewAsync(kind));
        Random[] randoms = [.. Enumerable.Range(0, 6).Select(i => new Random((10 * seed) + i))];
        int commits = 0;

        // MySql.Data confuses overlapping scopes, as MySqlDataTests shows. Other transactions still overlap with each.
        using var ambientPermits = new SemaphoreSlim(kind is DatabaseKind.MySql ? 1 : 3);

        for (int round = 1; round <= Tier.Size(10, 25); round++)
        {
            var writers = Task.WhenAll(Enumerable.Range(0, 3).Select(i => Task.Run(() => WriteAsync(i, round))));
            await Task.WhenAll(randoms[3..].Select(random => Task.Run(async () =>
            {
                while (!writers.IsCompleted)
                {
                    await ReadPageAsync(shop, Reads[random.Next(Reads.Length)], random.Next(3));
                    await ReadTypedAsync(shop, TypedReads[random.Next(TypedReads.Length)], random.Next(3));
                    await ReadCounterAsync(random.Next(3), random.Next(3));
                    await Task.Yield();
                }
            })));
            await writers;
            await ShouldBeFreshAsync(shop, $"round {round}");
        }

        commits.ShouldBeGreaterThan(10);

        Task<int?> ReadCounterAsync(int writer, int instance) =>
            shop.ReadAsync($"counter:{writer}", db => db.Categories.Find(10 + writer)?.Rank, instance);

        async Task WriteAsync(int writer, int round)
        {
            // Each writer has one row to itself, which it can check while the others write.
            await using ShopContext db = shop.Open(writer);
            Workload.Changes["rank"](db, 10 + writer, round);
            await db.SaveChangesAsync();
            for (int i = 0; i < 3; i++) (await ReadCounterAsync(writer, i)).ShouldBe(round);

            Random random = randoms[writer];
            string change = Workload.Changes.Keys.ElementAt(random.Next(Workload.Changes.Count));
            Ending ending = random.GetItems(Enum.GetValues<Ending>(), 1)[0];
            if (IsAmbient(ending)) await ambientPermits.WaitAsync();
            try
            {
                await ChangeAsync(shop, change, ending, random);
                Interlocked.Increment(ref commits);
            }
            catch (Exception exception) when (exception.GetBaseException() is DbException or DbUpdateException)
            {
                // The writers conflict.
            }
            finally
            {
                if (IsAmbient(ending)) ambientPermits.Release();
            }
        }
    }

    // Precise tags go wrong only in rare orders of changes, so this test makes many, on one instance.
    [Theory]
    [MemberData(nameof(ListRuns))]
    public async Task Every_list_is_fresh_after_each_of_many_changes(string database, int seed)
    {
        DatabaseKind kind = database is "buffered" ? DatabaseKind.PostgreSql : Enum.Parse<DatabaseKind>(database);
        await using Shop shop = await Shop.StartAsync(
            await databases.NewAsync(kind),
            configure: pinyon => pinyon.Services.ConfigureDbContext<ShopContext>(options =>
            {
                if (database is "buffered") options.UseNpgsql(npgsql => npgsql.EnableRetryOnFailure());
            }));

        // After its first reading, an instance gets the values of a save outside a transaction with the save itself.
        if (kind is DatabaseKind.PostgreSql) await shop.ReadCountersAsync();
        var random = new Random(seed);
        string[] changes = [.. ListWorkload.Changes.Keys, "other model"];
        int usualSteps = kind switch { DatabaseKind.Sqlite => 150, DatabaseKind.PostgreSql => 40, _ => 25 };
        int steps = Tier.Size(usualSteps, 400);
        for (int step = 0; step < steps; step++)
        {
            string change = changes[random.Next(changes.Length)];
            await using DbContext db = change is "other model"
                ? shop.Get<IDbContextFactory<PricingContext>>().CreateDbContext()
                : shop.Open();
            bool hasTransaction = database is not "buffered" && random.Next(2) == 0;
            if (hasTransaction) await db.Database.BeginTransactionAsync();
            int id = random.Next(1, 4);
            int number = random.Next(1, 1000);
            if (db is ShopContext full) ListWorkload.Changes[change](full, id, number);
            else (await db.FindAsync<PriceRow>(2 * id))?.Cents = number;
            await db.SaveChangesAsync();
            if (hasTransaction) await db.Database.CommitTransactionAsync();

            await ListWorkload.ShouldBeFreshAsync(shop, $"step {step}, {change}");
        }
    }

    // Entries age by the test's clock. A change of another program stands for a lost removal or a killed writer too,
    // because both leave a commit without a removal and without a report.
    [Theory]
    [MemberData(nameof(Runs))]
    public async Task Nothing_is_stale_beyond_the_bound_among_foreign_changes(DatabaseKind kind, int seed)
    {
        var clock = new FakeTimeProvider();
        string? connection = await databases.NewAsync(kind);
        await using Shop shop = await StartAsync(connection, clock);
        await shop.WaitForSlotsAsync();
        bool counts = kind is DatabaseKind.PostgreSql;
        if (counts) await AccountedShop.EndSessionsAsync(connection!);
        if (counts) await shop.ReadCountersAsync();
        var random = new Random(seed);
        int oldHits = 0;

        for (int step = 0; step < (counts ? Tier.Size(12, 100) : Tier.Size(2, 20)); step++)
        {
            string[] changes = random.GetItems([.. Workload.Changes.Keys], 2);
            await using (ShopContext own = shop.Open(random.Next(3)), foreign = shop.OpenUnobserved())
            {
                foreach ((ShopContext db, string change) in new[] { own, foreign }.Zip(changes).Take(random.Next(1, 3)))
                {
                    await db.Database.OpenConnectionAsync();
                    Workload.Changes[change](db, random.Next(1, 4), random.Next(1, 1000));
                    await db.SaveChangesAsync();

                    // PostgreSQL would publish the counters within ten seconds of its own clock.
                    bool mustPublish = counts && db == foreign;
                    if (mustPublish) await db.Database.ExecuteSqlAsync($"SELECT pg_stat_force_next_flush()");
                }
            }

            clock.Advance(TimeSpan.FromSeconds(15));
            int loads = shop.Loads;
            await ShouldBeFreshAsync(shop, $"step {step}, {string.Join(" and ", changes)}");
            oldHits += (2 * Reads.Length) - (shop.Loads - loads);
        }

        if (counts) oldHits.ShouldBeGreaterThan(Reads.Length);
    }

    private static bool IsAmbient(Ending ending) => ending is Ending.AmbientCommit or Ending.AmbientRollback;

    private static async Task ChangeAsync(Shop shop, string change, Ending ending, Random random)
    {
        int instance = random.Next(3);
        bool isAsync = random.Next(2) == 0;
        using TransactionScope? ambient = IsAmbient(ending) ? new(TransactionScopeAsyncFlowOption.Enabled) : null;
        await using ShopContext db = shop.Open(instance);
        await using IDbContextTransaction? transaction = await BeginAsync(db, ending);

        Workload.Changes[change](db, random.Next(1, 4), random.Next(1, 1000));
        _ = isAsync ? await db.SaveChangesAsync() : db.SaveChanges();

        // Read uncommitted rows, unsaved changes and old rows through the cache. None may be served afterwards.
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>(instance);
        foreach ((string Name, int Id) read in random.GetItems(Reads, 20))
        {
            db.ChangeTracker.Clear();
            if (read.Name is "find" or "lazy") db.Categories.Find(read.Id)?.Rank = -1;
            await cache.RemoveAsync($"{read}");
            await cache.GetOrCreateAsync($"{read}", _ => new ValueTask<string>(Run(db, read)));
        }

        using (new TransactionScope(TransactionScopeOption.Suppress, TransactionScopeAsyncFlowOption.Enabled))
        {
            foreach ((string Name, int Id) read in Reads) await ReadPageAsync(shop, read, random.Next(3));
            foreach ((string Name, int Id) read in TypedReads) await ReadTypedAsync(shop, read, instance);
        }

        if (ending is Ending.AmbientCommit) ambient!.Complete();
        else if (ending is Ending.AdoNetCommit) await transaction!.GetDbTransaction().CommitAsync();
        else if (ending is Ending.Commit && isAsync) await transaction!.CommitAsync();
        else if (ending is Ending.Commit) transaction!.Commit();
        else if (ending is Ending.Rollback && isAsync) await transaction!.RollbackAsync();
    }

    private static async Task<IDbContextTransaction?> BeginAsync(ShopContext db, Ending ending)
    {
        if (ending is Ending.Commit or Ending.Rollback) return await db.Database.BeginTransactionAsync();
        if (ending is not Ending.AdoNetCommit) return null;

        await db.Database.OpenConnectionAsync();
        return await db.Database.UseTransactionAsync(await db.Database.GetDbConnection().BeginTransactionAsync());
    }

    private static string Run(ShopContext db, (string Name, int Id) read) =>
        $"{Workload.Queries[read.Name](db, read.Id)}";

    private static Task<string> ReadAsync(Shop shop, (string Name, int Id) read, int instance) =>
        shop.ReadAsync($"{read}", db => Run(db, read), instance);

    // Reads an entry that is built from the query's own entry.
    private static async Task<string> ReadPageAsync(Shop shop, (string Name, int Id) read, int instance) =>
        await shop.Get<PinyonHybridCache>(instance)
            .GetOrCreateAsync($"page of {read}", async _ => await ReadAsync(shop, read, instance));

    private static async Task<string> ReadTypedAsync(Shop shop, (string Name, int Id) read, int instance) =>
        await shop.Get<ITypedGroup<int, string>>(instance).GetAsync(Array.IndexOf(TypedReads, read)) ?? "";

    private static async Task ShouldBeFreshAsync(Shop shop, string step)
    {
        List<string> results = [];
        foreach ((string Name, int Id) read in Reads)
        {
            await using ShopContext db = shop.Open();
            string fresh = Run(db, read);
            for (int instance = 0; instance < 3; instance++)
            {
                (await ReadPageAsync(shop, read, instance)).ShouldBe(fresh, $"the page of {read} after {step}");
                (await ReadAsync(shop, read, instance)).ShouldBe(fresh, $"{read} after {step}");
                if (!TypedReads.Contains(read)) continue;
                (await ReadTypedAsync(shop, read, instance)).ShouldBe(fresh, $"the loaded {read} after {step}");
            }

            if (TypedReads.Contains(read)) results.Add(fresh);
        }

        // These reads are concurrent, so their loads merge, in other combinations on each instance.
        for (int instance = 0; instance < 3; instance++)
        {
            ITypedGroup<(int, int), LocalResult> group = shop.Get<ITypedGroup<(int, int), LocalResult>>(instance);
            LocalResult?[] objects =
                await Task.WhenAll(results.Select((_, position) => group.GetAsync((position % 2, position)).AsTask()));
            objects.Select(each => each!.Text).ShouldBe(results, $"the local objects after {step}");
        }
    }

    // A key of the typed group is the position of its query in TypedReads. An empty result is a "not found".
    private Task<Shop> StartAsync(string? connection, TimeProvider? clock = null) =>
        Shop.StartAsync(connection, 3, pinyon =>
        {
            if (clock is not null) pinyon.Services.AddSingleton(clock);
            pinyon.AddGroup("reads", (int position, ShopContext db, CancellationToken _) =>
            {
                Interlocked.Increment(ref _typedLoads);
                return Task.FromResult(Run(db, TypedReads[position]) is { Length: > 0 } result ? result : null);
            });
            pinyon.AddBatchGroup<(int, int), ShopContext, LocalResult>("objects", LoadObjectsAsync, group =>
            {
                group.MaxConcurrentLoads = 2;
                group.LoadTimeout = TimeSpan.FromMinutes(2);
            });
        });

    private static Task<Dictionary<(int, int), LocalResult>> LoadObjectsAsync(
        IReadOnlyList<(int Tenant, int Position)> keys, ShopContext db, CancellationToken cancellationToken)
    {
        keys.ShouldAllBe(key => key.Tenant == keys[0].Tenant);
        return Task.FromResult(keys.ToDictionary(key => key, key =>
        {
            db.ChangeTracker.Clear();
            return new LocalResult(Run(db, TypedReads[key.Position]));
        }));
    }

    /// <summary>An object that JSON cannot create, so that each instance keeps its own.</summary>
    private sealed class LocalResult(string result)
    {
        public string Text { get; private set; } = result;
    }
}
