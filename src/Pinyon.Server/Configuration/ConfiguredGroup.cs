using System.Text.RegularExpressions;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.Sql;
using Pinyon.Store;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Server.Configuration;

/// <summary>
/// A cache group from the server's configuration, and the origin (a web server, directory or database) from which it
/// loads missing keys.
/// </summary>
/// <remarks>
/// Error messages never quote a value that may contain a password, because a user may paste one into the wrong option.
/// </remarks>
internal sealed partial class ConfiguredGroup
{
    public const string OriginForm =
        $"file:DIRECTORY, sqlite:FILE, postgres, mysql, mariadb or {OriginUrlTemplate.ExpectedFormat}";

    public const long DefaultMaxValueBytes = 16 << 20;

    /// <summary>
    /// The default maximum number of concurrent loads from a database. It is low because each load needs a connection,
    /// and PostgreSQL allows only 100 connections by default.
    /// </summary>
    public const int DefaultSqlLoads = 16;

    /// <summary>The memory of an SQL load as a multiple of its value: the driver's row, UTF-16 and UTF-8.</summary>
    private const int SqlValueCopies = 4;

    private string _query = "";
    private string _connection = "";

    /// <summary>
    /// Reads the settings that describe a cache group's origin, such as <c>From</c> and <c>Query</c>, from the group's
    /// configuration section. <see cref="PinyonOptionsBinder"/> reads the group's other settings.
    /// </summary>
    public ConfiguredGroup(SettingReader reader, GroupOptions options)
    {
        Options = options;
        Reader = reader;
        bool isOriginValid = reader.TryRead("From", ReadOrigin, out _) || reader.Find("From") is null;
        reader.Bind("Query", ParseQuery, query => _query = query);
        reader.Bind("Connection", ParseConnection, text => _connection = text);
        reader.Bind("ConnectionFile", ReadConnectionFile, text => _connection = text);
        reader.Bind("ConnectionEnv", ReadConnectionVariable, text => _connection = text);
        reader.Bind("CheckKey", ParseCheckKey, key => CheckKey = key);
        reader.Bind("MaxValueSize", ParseMaxValueSize, bytes => MaxValueBytes = bytes);
        if (Database is not null) options.MaxConcurrentLoads = DefaultSqlLoads;
        if (isOriginValid) ValidateDatabase();
        if (reader.Find("From") is null) return;

        // Set a placeholder loader, so that validation accepts the options that require a loader. ServerGroups later
        // replaces the placeholder with the real loader.
        options.Loader = (_, _, _) => new(LoadResult.NotFound);
    }

    public GroupOptions Options { get; }

    /// <summary>
    /// The reader of the cache group's configuration section. Error messages use it to say where an invalid option was
    /// set.
    /// </summary>
    public SettingReader Reader { get; }

    /// <summary>The URL template if values are loaded over HTTP, or null.</summary>
    public OriginUrlTemplate? Origin { get; private set; }

    /// <summary>The directory if values are loaded from files, or null.</summary>
    public string? Directory { get; private set; }

    /// <summary>The kind of database if values are loaded with SQL, or null.</summary>
    public DatabaseKind? Database { get; private set; }

    public long MaxValueBytes { get; private set; } = DefaultMaxValueBytes;

    /// <summary>The key that is loaded to test the origin.</summary>
    public string CheckKey { get; private set; } = "0";

    /// <summary>The maximum number of files and sockets that the group's loads have open at once.</summary>
    public long MaxOpenFiles => (long)Options.MaxConcurrentLoads * this switch
    {
        { Database: not null } => SqlLoaderOptions.FileDescriptorsPerLoad,
        { Origin: null, Directory: null } => 0,
        _ => 1,
    };

    /// <summary>Lowers the default of <see cref="MaxValueBytes"/> to what the memory plan allows.</summary>
    public void LimitDefaultValueSize(MemoryPlan plan)
    {
        if (Reader.Find("MaxValueSize") is not null) return;
        MaxValueBytes = Math.Min(MaxValueBytes, plan.MaxBodyBytes);
        if (Database is null) return;

        // A database driver reads a value before its size is known, so all concurrent loads must fit at the limit.
        long copies = (long)SqlValueCopies * Math.Max(Options.MaxConcurrentLoads, 1);
        MaxValueBytes = Math.Min(MaxValueBytes, plan.WorkingBytes / copies);
    }

    /// <summary>Returns the options for an SQL loader, or null if the origin is not a database.</summary>
    public SqlLoaderOptions? GetSqlOptions() =>
        Database is { } kind ? new SqlLoaderOptions(kind, _connection, _query, (int)MaxValueBytes, Options) : null;

    /// <summary>Checks that a query has the parameter <c>@key</c>, and removes a trailing semicolon.</summary>
    public static Parsed<string> ParseQuery(string text) =>
        SqlTokens().Matches(text).Any(token => token.Value is "@key")
            ? Parsed<string>.Valid(text.TrimEnd().TrimEnd(';'))
            : Invalid("needs @key without quotes, as in SELECT v FROM t WHERE k = @key");

    // A key without a URL is "not found" without a request, which would pass the test of an unreachable origin.
    private Parsed<string> ParseCheckKey(string text)
    {
        Parsed<string> key = AnyText(text);
        return key.IsValid && Origin is { } origin && origin.GetUrl(key.Value) is null
            ? Invalid("would add '.' or '..' to the path of the URL; choose another key")
            : key;
    }

    private Parsed<string> ReadOrigin(string text)
    {
        string[] parts = text.Split(':', 2);
        switch (parts[0].ToLowerInvariant(), parts.ElementAtOrDefault(1))
        {
            case ("file", { } path):
                if (!System.IO.Directory.Exists(path))
                {
                    return Invalid($"names {parts[0]}:{SecretRedactor.Redact(path)}, a directory that does not exist");
                }

                Directory = path;
                break;
            case ("sqlite", { Length: > 0 } path):
                Database = DatabaseKind.Sqlite;
                _connection = path;
                break;
            case ("postgres" or "postgresql", null):
                Database = DatabaseKind.Postgres;
                break;
            case ("mysql" or "mariadb", null):
                Database = DatabaseKind.MySql;
                break;
            default:
                Origin = OriginUrlTemplate.TryParse(text);
                if (Origin is not null) break;

                // Quote only a URL. Other text may be the value in a connection string's password=VALUE.
                bool isUrl = text.Contains("://", StringComparison.Ordinal);
                return Invalid($"takes {OriginForm}" + (isUrl ? $", not '{SecretRedactor.Redact(text)}'" : ""));
        }

        return Parsed<string>.Valid(text);
    }

    /// <summary>
    /// Reports errors in the group's database settings, such as a database without a query or a connection string that
    /// the driver rejects. Does not connect to the database.
    /// </summary>
    private void ValidateDatabase()
    {
        string[] connectionKeys = ["Connection", "ConnectionFile", "ConnectionEnv"];
        SettingNode[] connections = [.. connectionKeys.Select(Reader.Find).OfType<SettingNode>()];
        SettingNode? query = Reader.Find("Query");
        bool isServer = Database is DatabaseKind.Postgres or DatabaseKind.MySql;
        if (isServer && connections.Length != 1)
        {
            Reader.Reject(Reader.Section, "needs exactly one of connection, connection-file and connection-env");
        }

        if (!isServer && connections.Length > 0) Reader.Reject(connections[0], "needs from=postgres or mysql");
        if (Database is null && query is not null) Reader.Reject(query, "needs a database as the origin");
        if (Database is not null && query is null) Reader.Reject(Reader.Section, "needs a query");
        if (_connection.Length > 0 && GetSqlOptions()?.Validate() is { } error) Reader.Reject(Reader.Section, error);
    }

    private static Parsed<string> ParseConnection(string text) =>
        string.IsNullOrWhiteSpace(text) ? Invalid("is empty") : Parsed<string>.Valid(text.Trim());

    private static Parsed<string> ReadConnectionFile(string path)
    {
        Parsed<string> file = SmallFile.Decode(SmallFile.Read(path));
        return file.IsValid
            ? ParseConnection(file.Value)
            : Invalid($"names '{SecretRedactor.Redact(path)}', which {file.Errors[0]}");
    }

    private static Parsed<string> ReadConnectionVariable(string name) =>
        Environment.GetEnvironmentVariable(name) is { } text
            ? ParseConnection(text)
            : Invalid($"names '{SecretRedactor.Redact(name)}', which is not in the environment");

    private static Parsed<long> ParseMaxValueSize(string text) =>
        InRange(text, Size, "1B", Quantity.FormatSize(StoreOptions.MaxValueBytesLimit));

    private static Parsed<string> Invalid(string error) => Parsed<string>.Invalid(error);

    /// <summary>
    /// Matches the <c>@key</c> parameter in an SQL query. Also matches whole string literals and comments, so that an
    /// <c>@key</c> inside one of them is not matched on its own.
    /// </summary>
    [GeneratedRegex("""'[^']*'|"[^"]*"|--[^\n]*|/\*.*?\*/|@key\b""", RegexOptions.Singleline, 1000)]
    private static partial Regex SqlTokens();
}
