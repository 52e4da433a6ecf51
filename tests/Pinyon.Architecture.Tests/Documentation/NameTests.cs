using System.Text.RegularExpressions;

namespace Pinyon.Architecture.Tests.Documentation;

/// <summary>Checks that the types, members and files that the documentation mentions exist.</summary>
public sealed partial class NameTests
{
    /// <summary>Names from other systems that the documentation mentions.</summary>
    private static readonly HashSet<string> Foreign =
    [
        // .NET
        "ConfigureAwait", "HttpClient", "Random", "Socket.ReceiveAsync", "SocketsHttpHandler", "SslStream",
        "TimeProvider", "appsettings.json", "ServiceCollection", "WebApplicationFactory", "FakeTimeProvider",
        "IBufferWriter", "IHostEnvironment.ApplicationName", "IMemoryCache", "IChangeToken", "ImmutableArray",
        "JsonElement", "OperationCanceledException", "NotSupportedException", "DateTime", "Lazy",
        "ReferenceEqualityComparer", "ReadOnlyCollection", "CacheView", "IEnumerable",
        "AllowAnonymous", "RequireAuthorization", "IParsable", "IFormattable", "HashSet",

        // NodaTime
        "LocalDate",

        // Lua
        "KeraLua", "liblua54.so", "encode_max_depth", "decode_max_depth", "encode_invalid_numbers",
        "encode_keep_buffer",

        // Protocol Buffers
        "go_package",

        // The stores of .NET
        "IBufferDistributedCache", "IDistributedCache", "IOutputCacheStore",
        "DisableDistributedCacheWrite", "HybridCache", "HybridCacheEntryFlags", "HybridCacheEntryOptions",
        "HybridCacheEntryContext", "DistributedCacheServiceKey", "IncludeFields", "Dictionary", "ArgumentException",
        "TimeoutException", "Degraded", "appsettings.Production.json", "DisableCompression", "IReadOnlyList",
        "MaximumPayloadBytes",

        // EF Core and PostgreSQL
        "ExecuteDelete", "ExecuteUpdate", "ExecuteSql", "AsNoTracking", "IDbContextFactory", "UseTransaction",
        "HasTrigger", "HasTranslation", "ToTable", "Migrate", "idle_in_transaction_session_timeout",
        "IQuerySqlGeneratorFactory", "SetLocking", "PooledDbContextFactory", "FromSql", "GetDbConnection",
        "IRelationalConnectionDiagnosticsLogger", "Npgsql.EntityFrameworkCore.PostgreSQL", "UseNpgsql",
        "FirstOrDefault", "OrderBy", "MySql.EntityFrameworkCore", "UseMySQL", "BeginTransaction", "IsConstrained",
        "ExcludeForeignKeyFromMigrations", "Microsoft.EntityFrameworkCore.Sqlite", "pg_locks", "pg_read_all_stats",
        "Microsoft.EntityFrameworkCore.SqlServer", "UseSqlServer", "Timeout.InfiniteTimeSpan",
        "Distinct", "ToList", "DateTime.UtcNow", "TransactionScope", "search_path",
        "IQueryTranslationPreprocessorFactory", "IHttpContextAccessor", "DbContext", "DbDataSource",

        // The environment's proxy settings
        "http_proxy", "https_proxy", "no_proxy",

        // The folder of traces
        "reference.csv",

        // Test runners, HTTP, sizes
        "FullyQualifiedName", "A_missing_key_is_loaded_once", "Allow", "Authorization", "Expires", "KiB",
        "Forwarded", "Vary",

        // Redis and its clients
        "Errorstats", "RedisCache", "avg_ttl", "execute_command", "set_many",

        // gRPC
        "Google.Protobuf", "Grpc.AspNetCore", "Grpc.Net.Client", "Grpc.Tools", "doc/PROTOCOL-HTTP2.md",
        "doc/http-grpc-status-mapping.md", "doc/statuscodes.md",
    ];

    private static readonly Lazy<RepositoryNames> Ours = new(() => new RepositoryNames(SourceTree.Current.Files));

    // The change log is excluded, because it uses historical names.
    private static IEnumerable<SourceFile> Pages => SourceTree.Current.Files.Where(file =>
        file.HasExtension(".md") && file.Name != "CHANGELOG.md"
        && (file.Folder.Length == 0 || file.IsUnder("docs") || file.IsUnder("samples/Shop")
            || file.Path is "tests/README.md"));

    [Fact]
    public void Every_name_that_the_documentation_quotes_exists() =>
        Pages.Select(WithoutGeneratedSettings).SelectMany(page => FindViolations(page, Ours.Value)).ShouldBeNone();

    [Theory]
    [InlineData("`Flight`")]
    [InlineData("`Flight.Join` and `Flight.Join()` and `Flight.Join(key, 1)`")]
    [InlineData("`Loading/Flight`, `Loading/Flight.Join`, `Loading/`, `src/Pinyon/Loading`, `Flight.cs`")]
    [InlineData("`Stripe.Join`, `./Flight.cs`, `Loading`, `Pinyon.Loading`, `GetMany`, `copy_ms`")]
    [InlineData("`GET /pine`, `--max-body`, `text/plain`, `MB`, `await`, `PINYON__NAME`, `HttpClient`")]
    [InlineData("```\nHttp goes to Loading/Flight ► Flight\n```")]
    [InlineData("```csharp\nNobodyChecksThis();\n```")]
    public void A_page_that_quotes_only_existing_names_has_no_violations(string page) =>
        FindViolationsIn(page).ShouldBeEmpty();

    [Theory]
    [InlineData("\n`Flihgt`", "Flihgt")]
    [InlineData("\n`Flight.Leave`", "Flight.Leave")]
    [InlineData("\n`Flight.Leave(key)`", "Flight.Leave")]
    [InlineData("\n`Routing/Flight`", "Routing/Flight")]
    [InlineData("\n`Loading/Flight.Leave`", "Loading/Flight.Leave")]
    [InlineData("\n`src/Pinyon/Landing`", "src/Pinyon/Landing")]
    [InlineData("\n`flights.md`", "flights.md")]
    [InlineData("\n`copy_hours`", "copy_hours")]
    [InlineData("```\n  3a Loading/Fligth\n```", "Loading/Fligth")]
    [InlineData("```\n  FlightPlan   \n```", "FlightPlan")]
    [InlineData("```\n  Landing/\n```", "Landing/")]
    public void A_name_that_does_not_exist_is_reported_with_its_line(string page, string word) =>
        FindViolationsIn(page).ShouldBe([$"docs/a.md {word}: docs/a.md:2"]);

    [Fact]
    public void Every_file_link_in_the_documentation_resolves() =>
        SourceTree.Current.Files.Where(file => file.HasExtension(".md")).SelectMany(DeadLinks).ShouldBeNone();

    [Fact]
    public void A_dead_link_is_reported_with_its_line() =>
        DeadLinks(new SourceFile("docs/a.md", "[a](../README.md#top) [b](https://b.org/c)\n[c](nowhere.md)"))
            .ShouldBe(["docs/a.md:2: nowhere.md does not exist"]);

    // The keys of the settings are generated from the code. Their lines are emptied, so that line numbers stay right.
    private static SourceFile WithoutGeneratedSettings(SourceFile page)
    {
        if (page.Path != "docs/reference/configuration.md")
            return page;
        int end = page.Text.IndexOf("\n## Limits\n", StringComparison.Ordinal);
        return new SourceFile(page.Path, new string('\n', page.Text.AsSpan(0, end).Count('\n')) + page.Text[end..]);
    }

    private static IEnumerable<string> DeadLinks(SourceFile page) =>
        from line in page.Lines.Index()
        from Match link in Link().Matches(line.Item)
        let target = link.Groups["target"].Value
        where !Path.Exists(Path.Combine(SourceTree.Current.Root, page.Folder, target))
        select $"{page.Path}:{line.Index + 1}: {target} does not exist";

    private static IEnumerable<string> FindViolationsIn(string page) => FindViolations(
        new SourceFile("docs/a.md", page),
        new RepositoryNames(
        [
            new SourceFile("src/Pinyon/Loading/Flight.cs", "namespace Pinyon.Loading; class Flight { int Join; }"),
            new SourceFile("src/Pinyon/Placement/Slot.cs", "namespace Pinyon.Placement; class Slot { int Stripe; }"),
            new SourceFile("a.proto", "service Peers { rpc GetMany(A) returns (B); } message A { int32 copy_ms = 1; }"),
        ]));

    private static IEnumerable<string> FindViolations(SourceFile page, RepositoryNames names) =>
        from word in QuotedWord.In(page)
        let name = RepositoryNames.WordOf(word.Text)
        where !Foreign.Contains(name) && names.Exists(name) == false
        select $"{page.Path} {name}: {word.Location}";

    [GeneratedRegex(@"\]\((?<target>[^)#:\s]+)(#[^)]*)?\)", RegexOptions.ExplicitCapture, 1000)]
    private static partial Regex Link();
}
