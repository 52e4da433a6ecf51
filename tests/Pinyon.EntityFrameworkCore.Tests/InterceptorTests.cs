using System.Data.Common;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests contexts that the application observes too, with interceptors or by logging their SQL.</summary>
public sealed class InterceptorTests
{
    [Theory]
    [InlineData("SaveChanges")]
    [InlineData("SaveChangesAsync")]
    [InlineData("ExecuteDelete")]
    [InlineData("ExecuteDeleteAsync")]
    public async Task A_commit_invalidates_even_if_its_connection_fails_to_close(string method)
    {
        await using Shop shop = await Shop.StartAsync();
        await shop.ReadPriceAsync(1);
        await using ShopContext db = Open(shop, new CloseFailureInterceptor());
        db.Remove(new Category { Id = 1 });

        await Should.ThrowAsync<IOException>(async () => _ = method switch
        {
            "SaveChanges" => db.SaveChanges(),
            "SaveChangesAsync" => await db.SaveChangesAsync(),
            "ExecuteDelete" => db.Products.ExecuteDelete(),
            _ => await db.Products.ExecuteDeleteAsync(),
        });

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_raw_query_that_writes_invalidates_even_if_its_reader_fails_to_close(bool isAsync)
    {
        await using Shop shop = await Shop.StartAsync();
        await shop.ReadPriceAsync(1);
        await using ShopContext db = Open(shop, new ReaderFailureInterceptor());
        IQueryable<int> query = db.Database.SqlQueryRaw<int>("UPDATE Products SET Cents = 7 RETURNING Cents");

        await Should.ThrowAsync<IOException>(async () => _ = isAsync ? await query.ToListAsync() : [.. query]);

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
    }

    [Fact]
    public async Task An_interceptor_receives_the_reader_of_a_raw_query_before_it_is_closed()
    {
        await using Shop shop = await Shop.StartAsync();
        var interceptor = new OpenReaderCounter();
        await using ShopContext db = Open(shop, interceptor);

        _ = db.Database.SqlQueryRaw<int>("SELECT 1").ToList();
        await db.Database.SqlQueryRaw<int>("SELECT 1").ToListAsync();

        interceptor.Count.ShouldBe(2);
    }

    [Fact]
    public async Task ToQueryString_does_not_leave_its_context_in_the_shared_query_cache()
    {
        await using Shop shop = await Shop.StartAsync();
        FormatQuery(shop); // EF Core itself can retain the context that compiles a query.

        WeakReference context = FormatQuery(shop);
        GC.Collect();

        context.IsAlive.ShouldBeFalse();
    }

    [Theory]
    [InlineData("/* trace 7 */ {0}", true)]
    [InlineData("-- caller\n{0}; /* a */ -- b", true)]
    [InlineData("/* a */ SELECT 1, 2, 3 UNION /* b */ {0}", false)]
    [InlineData("{0} /* a */ AND 1 = 1 /* b */", false)]
    public async Task A_query_keeps_its_tags_if_an_interceptor_only_adds_comments(string format, bool isKept)
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = Open(shop, new TextInterceptor(format));
        await shop.ReadAsync("rank", _ => db.Labels.Where(label => label.Id == Label.IdOf(1))
            .Select(label => new { label.Color, Two = label.Color + 2, Three = label.Color + 3 }).ToList().Count);

        await using ShopContext writer = shop.Open();
        await writer.Stocks.ExecuteDeleteAsync();

        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("rank")).Found.ShouldBe(isKept);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference FormatQuery(Shop shop)
    {
        using ShopContext db = Open(shop);
        db.Products.ToQueryString();
        return new WeakReference(db);
    }

    private static ShopContext Open(Shop shop, params IInterceptor[] interceptors)
    {
        var options = new DbContextOptionsBuilder<ShopContext>(shop.Get<DbContextOptions<ShopContext>>());
        return new ShopContext(options.AddInterceptors(interceptors).Options);
    }

    private sealed class TextInterceptor(string format) : DbCommandInterceptor
    {
        public override InterceptionResult<DbDataReader> ReaderExecuting(
            DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result)
        {
            command.CommandText = format.Replace("{0}", command.CommandText);
            return result;
        }
    }

    private sealed class CloseFailureInterceptor : DbConnectionInterceptor
    {
        public override void ConnectionClosed(DbConnection connection, ConnectionEndEventData eventData) =>
            throw new IOException();

        public override Task ConnectionClosedAsync(DbConnection connection, ConnectionEndEventData eventData) =>
            throw new IOException();
    }

    private sealed class ReaderFailureInterceptor : DbCommandInterceptor
    {
        public override InterceptionResult DataReaderClosing(
            DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result) =>
            throw new IOException();

        public override ValueTask<InterceptionResult> DataReaderClosingAsync(
            DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result) =>
            throw new IOException();
    }

    private sealed class OpenReaderCounter : DbCommandInterceptor
    {
        public int Count { get; private set; }

        public override InterceptionResult DataReaderClosing(
            DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result)
        {
            if (!eventData.DataReader.IsClosed) Count++;
            return result;
        }

        public override ValueTask<InterceptionResult> DataReaderClosingAsync(
            DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result) =>
            new(DataReaderClosing(command, eventData, result));
    }
}
