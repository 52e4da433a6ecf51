using System.Data;
using System.Data.Common;
using System.Transactions;
using Microsoft.Data.SqlClient;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the dependencies of reads with SQL Server's provider and driver, without a server.</summary>
public sealed class SqlServerTests
{
    private const string Connection = "Server=127.0.0.1;Database=Shop";

    [Theory]
    [InlineData(false, "db:shop/articles/row:1")]
    [InlineData(true, "db:shop/articles/any-row")]
    public async Task A_lookup_by_a_unique_column_depends_on_its_table_if_it_includes_the_history(
        bool includesHistory, string tag)
    {
        KeyExplanation entry = await ExplainAsync(db => (includesHistory ? db.Articles.TemporalAll() : db.Articles)
            .Where(article => article.Slug == "pine").Select(article => article.Id).ToList().Count);

        entry.Tags.ShouldContain(tag);
    }

    [Theory]
    [InlineData("CONTAINS", true)]
    [InlineData("FREETEXT", true)]
    [InlineData("CONTAINSTABLE", true)]
    [InlineData("LIKE", false)]
    public async Task A_full_text_search_lives_five_seconds_because_its_index_lags(string how, bool isShort)
    {
        KeyExplanation entry = await ExplainAsync(db => (how switch
        {
            "CONTAINS" => db.Articles.Where(article => EF.Functions.Contains(article.Slug, "pine")),
            "FREETEXT" => db.Articles.Where(article => EF.Functions.FreeText(article.Slug, "pine")),
            "CONTAINSTABLE" => db.Articles.FromSql($"SELECT [KEY] AS Id FROM CONTAINSTABLE (Articles, Slug, 'pine')"),
            _ => db.Articles.Where(article => article.Slug.Contains("pine")),
        }).Select(article => article.Id).ToList().Count);

        (entry.TimeToLive > TimeSpan.FromSeconds(5)).ShouldBe(!isShort);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_command_of_SqlClient_depends_on_every_table(bool isAsync)
    {
        KeyExplanation entry = await ExplainAsync(_ => SendOnClosedConnection(isAsync));

        entry.Tags.ShouldContain("db:shop/any-table");
    }

    [Fact]
    public async Task A_command_of_SqlClient_in_a_transaction_is_not_cached()
    {
        await using Shop shop = await Shop.StartAsync();

        await shop.ReadAsync("price:1", _ =>
        {
            using var transaction = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled);
            return SendOnClosedConnection(isAsync: false);
        });

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
    }

    [Fact]
    public async Task The_read_after_a_commit_has_parameters_and_refuses_to_wait_for_locks()
    {
        var options = new DbContextOptionsBuilder<PricingContext>();
        options.AllowManyConfigurations().UseSqlServer(Connection);
        await using var db = new PricingContext(options.Options);
        var changes = new ChangeSet("Shop");
        changes.AddStatement(db.Model.GetRelationalModel().Tables.Single(), ["42"], deletes: false);
        await using var command = new SqlCommand();

        new NewValueQuery(db, changes.UnreadRows.Single(), changes).AppendTo(command);

        command.CommandText
            .ShouldStartWith("SELECT [Id], [Cents] FROM [Offers] WITH (READCOMMITTED, NOWAIT) WHERE [Id] = @p0;");
        command.Parameters["@p0"].Value.ShouldBe(42L);
    }

    [Theory]
    [InlineData(1000, false)]
    [InlineData(1250, true)]
    public async Task A_fraction_of_a_second_in_a_command_of_SqlClient_counts_as_the_clock(int time, bool isShort)
    {
        KeyExplanation entry = await ExplainAsync(_ => SendOnClosedConnection(
            isAsync: false, new SqlParameter("time", DateTime.UnixEpoch.AddMilliseconds(time))));

        (entry.TimeToLive > TimeSpan.FromSeconds(5)).ShouldBe(!isShort);
    }

    // The driver reports a command before it notices that the connection is closed.
    private static int SendOnClosedConnection(bool isAsync, params SqlParameter[] parameters)
    {
        using var connection = new SqlConnection(Connection);
        using var command = new SqlCommand("SELECT count(*) FROM Articles", connection);
        command.Parameters.AddRange(parameters);
        Should.Throw<InvalidOperationException>(() =>
            isAsync ? command.ExecuteReaderAsync().GetAwaiter().GetResult() : command.ExecuteReader());
        return 0;
    }

    private static async Task<KeyExplanation> ExplainAsync(Func<ArticleContext, int> query)
    {
        await using Shop shop = await Shop.StartAsync(configure: pinyon => pinyon
            .AddEntityFrameworkCore<ArticleContext>().Services.AddDbContextFactory<ArticleContext>(options =>
                options.AllowManyConfigurations().UseSqlServer(Connection).AddInterceptors(new OneRowResponder())));
        await using ArticleContext db = shop.Get<IDbContextFactory<ArticleContext>>().CreateDbContext();
        await shop.ReadAsync("entry", _ => query(db));
        return await shop.Get<PinyonNode>().GetGroup("hybrid").ExplainAsync("entry");
    }

    private sealed class Article
    {
        public int Id { get; set; }

        public required string Slug { get; set; }
    }

    private sealed class ArticleContext(DbContextOptions<ArticleContext> options) : DbContext(options)
    {
        public DbSet<Article> Articles => Set<Article>();

        protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<Article>()
            .ToTable(table => table.IsTemporal()).HasIndex(article => article.Slug).IsUnique();
    }

    /// <summary>Keeps the connection closed, and answers every query with the number 1.</summary>
    private sealed class OneRowResponder : DbCommandInterceptor, IDbConnectionInterceptor
    {
        public InterceptionResult ConnectionOpening(
            DbConnection connection, ConnectionEventData eventData, InterceptionResult result) =>
            InterceptionResult.Suppress();

        public override InterceptionResult<DbDataReader> ReaderExecuting(
            DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result)
        {
            var table = new DataTable { Columns = { { "Id", typeof(int) } }, Rows = { 1 } };
            return InterceptionResult<DbDataReader>.SuppressWithResult(new DataTableReader(table));
        }
    }
}
