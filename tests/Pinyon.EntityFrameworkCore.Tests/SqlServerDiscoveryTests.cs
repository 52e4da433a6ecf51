using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Pinyon.AspNetCore.Discovery;
using Pinyon.EntityFrameworkCore.Discovery;
using static Pinyon.EntityFrameworkCore.Tests.DatabaseDiscoveryTests;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Generates the statements of database discovery with SQL Server's provider, without a server.</summary>
public sealed class SqlServerDiscoveryTests
{
    private static readonly MemberTableName Name = new("pinyon_members", "cache");

    [Theory]
    [InlineData("tcp:db.example,1433", "db.example")]
    [InlineData(@"db\first", "db")]
    [InlineData(@"(localdb)\mssqllocaldb", "")]
    public void The_host_is_taken_from_the_data_source(string server, string host)
    {
        using ServiceProvider services = Register($"Server={server}", new Recorder());
        using var table = new ContextMemberTable(services, typeof(NoteContext), Name);

        table.Locate().ShouldBe(new DatabaseLocation(host));
    }

    [Fact]
    public async Task Every_statement_is_generated()
    {
        var recorder = new Recorder();
        await using ServiceProvider services = Register("Server=absent", recorder);
        using var table = new ContextMemberTable(services, typeof(NoteContext), Name);
        var row = new MemberRow("id", "shop", "a", "10.0.0.1:7946", Fingerprint: null, Version: 1);
        table.Locate();

        await table.WriteAsync(row, default);
        await table.ReadAsync("shop", limit: 10, default);
        await table.DeleteAsync(row, default);

        recorder.Statements.Count.ShouldBe(4);
        recorder.Statements[0].ShouldMatch(@"(?sm)^UPDATE .*SET \[p\].\[version\] = @.*\[cache\].\[pinyon_members\]");
        recorder.Statements[1].ShouldContain("INSERT INTO [cache].[pinyon_members] ([id], [address], [cluster_name]");
        recorder.Statements[2].ShouldMatch(@"(?s)^SELECT TOP\(@.*ORDER BY CASE");
        recorder.Statements[3].ShouldMatch(@"(?sm)^DELETE .*\[p\].\[version\] <= @");

        await using NoteContext application = services.GetRequiredService<NoteContext>();
        await using var context = new MemberContext(application.GetService<IDbContextOptions>(), Name);
        string creation = string.Concat(context.GenerateCreation().Select(command => command.CommandText));
        creation.ShouldMatch(@"(?s)CREATE SCHEMA \[cache\].*CREATE TABLE .*\[id\] nvarchar\(32\).*PRIMARY KEY");
    }

    private static ServiceProvider Register(string connection, Recorder recorder) => new ServiceCollection()
        .AddDbContext<NoteContext>(options =>
            options.AllowManyConfigurations().UseSqlServer(connection).AddInterceptors(recorder))
        .BuildServiceProvider();

    /// <summary>Keeps the connection closed, and answers as an empty table. Discovery copies it as a whole.</summary>
    private sealed class Recorder : DbCommandInterceptor, IDbConnectionInterceptor
    {
        public List<string> Statements { get; } = [];

        public ValueTask<InterceptionResult> ConnectionOpeningAsync(
            DbConnection connection,
            ConnectionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default) => new(InterceptionResult.Suppress());

        public override ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default)
        {
            Statements.Add(command.CommandText);
            return new(InterceptionResult<int>.SuppressWithResult(0));
        }

        public override ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<DbDataReader> result,
            CancellationToken cancellationToken = default)
        {
            Statements.Add(command.CommandText);
            return new(InterceptionResult<DbDataReader>.SuppressWithResult(new DataTableReader(new DataTable())));
        }
    }
}
