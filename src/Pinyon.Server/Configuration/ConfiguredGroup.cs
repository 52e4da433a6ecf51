using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;
using Pinyon.Server.Files;
using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.S3;
using Pinyon.Server.Loaders.Sql;
using Pinyon.Store;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Server.Configuration;

/// <summary>
/// A cache group from the server's configuration, and the origin (a web server, bucket, directory or database) from
/// which it loads missing keys.
/// </summary>
/// <remarks>
/// Error messages never quote a value that may contain a password, because a user may paste one into the wrong option.
/// </remarks>
internal sealed class ConfiguredGroup
{
    public const string OriginForm = "file:DIRECTORY, sqlite:FILE, postgres, mysql, mariadb, "
        + $"{S3OriginReader.ExpectedFormat} or {OriginUrlTemplate.ExpectedFormat}";

    public const long DefaultMaxValueBytes = 16 << 20;

    /// <summary>
    /// The default maximum number of concurrent loads from a database. It is low because each load needs a connection,
    /// and PostgreSQL allows only 100 connections by default.
    /// </summary>
    public const int DefaultSqlLoads = 16;

    /// <summary>The memory of an SQL load as a multiple of its value: the driver's row, UTF-16 and UTF-8.</summary>
    private const int SqlValueCopies = 4;

    /// <summary>The loads for which an origin needs descriptors. At least half of them are guaranteed to it.</summary>
    private const int MinLoads = 8;

    private static readonly string[] ConnectionKeys = ["Connection", "ConnectionFile", "ConnectionEnv"];

    private readonly ConfiguredHeader[] _headers;
    private readonly ResponseRules _rules;
    private readonly Action<string>? _onPathNamed;
    private readonly NamedFileSet _namedFiles;
    private KeyTemplate _keys = KeyTemplate.WholeKey;
    private SqlQuery? _query;
    private Secret? _connection;
    private long _sliceThreshold = long.MaxValue;
    private int _sliceLength = FileLimits.MinSliceLength;
    private S3Bucket? _bucket;

    /// <summary>
    /// Reads the settings that describe a cache group's origin, such as <c>From</c> and <c>Query</c>, from the group's
    /// configuration section. <see cref="PinyonOptionsBinder"/> reads the group's other settings.
    /// </summary>
    public ConfiguredGroup(SettingReader reader, GroupOptions options, ConfigurationInput input)
    {
        Options = options;
        Reader = reader;
        _onPathNamed = input.OnPathNamed;
        _namedFiles = input.NamedFiles;
        HasOrigin = reader.Find("From") is not null;
        if (!HasOrigin && reader.FindEmptyText("From") is { } empty)
        {
            reader.Reject(empty, "is empty; name the origin, or remove the setting for a group without one");
        }

        bool hasValidKeys = reader.TryRead("KeyTemplate", ReadKeyTemplate, out _) || reader.Find("KeyTemplate") is null;
        bool isOriginValid = hasValidKeys && (reader.TryRead("From", ReadOrigin, out _) || !HasOrigin);
        _headers = ConfiguredHeader.ReadAll(reader, input);
        reader.Bind(nameof(CaFile), name => Secret.FromFile(name, input, FindAuthorityError), file => CaFile = file);
        _rules = ResponseRuleReader.Read(reader, Origin);
        reader.Bind("Query", text => SqlQuery.Parse(text, _keys), query => _query = query);
        reader.Bind("Connection", text => Secret.FromText(text, FindConnectionError), SetConnection);
        reader.Bind("ConnectionFile", name => Secret.FromFile(name, input, FindConnectionError), SetConnection);
        reader.Bind("ConnectionEnv", name => Secret.FromVariable(name, input, FindConnectionError), SetConnection);
        CheckKey = reader.TryRead("CheckKey", ParseCheckKey, out string? checkKey) ? checkKey : _keys.SampleKey;
        reader.Bind("MaxValueSize", ParseMaxValueSize, bytes => MaxValueBytes = bytes);
        reader.Bind("SliceThreshold", ParseSliceThreshold, bytes => _sliceThreshold = bytes);
        if (Database is not null) options.MaxConcurrentLoads = DefaultSqlLoads;
        SettingNode[] bucketSettings = [.. S3OriginReader.Keys.Select(reader.Find).OfType<SettingNode>()];
        if (isOriginValid) ValidateOrigin(bucketSettings);

        // Set a placeholder loader, so that validation accepts the options that require a loader. ServerGroups later
        // replaces the placeholder with the real loader.
        if (HasOrigin) options.Loader = (_, _, _) => new(LoadResult.NotFound);

        void SetConnection(Secret connection) => _connection = connection;
    }

    public GroupOptions Options { get; }

    /// <summary>
    /// The reader of the cache group's configuration section. Error messages use it to say where an invalid option was
    /// set.
    /// </summary>
    public SettingReader Reader { get; }

    public bool HasOrigin { get; }

    /// <summary>The URL template if values are loaded over HTTP, or null.</summary>
    public OriginUrlTemplate? Origin { get; private set; }

    /// <summary>The directory if values are loaded from files, or null.</summary>
    public string? Directory { get; private set; }

    /// <summary>The kind of database if values are loaded with SQL, or null.</summary>
    public DatabaseKind? Database { get; private set; }

    public long MaxValueBytes { get; private set; } = DefaultMaxValueBytes;

    /// <summary>The key that is loaded to test the origin.</summary>
    public string CheckKey { get; }

    /// <summary>The CAs that are trusted for an HTTPS origin, or null for those of the system.</summary>
    public Secret? CaFile { get; private set; }

    /// <summary>The unparsed values of all of the group's settings, to find changes. It can contain secrets.</summary>
    public string SettingText => string.Join('\n', GroupOptionTable.All.SelectMany(
        option => Reader.FindAll(option.Key), (option, node) => $"{option.Key}={SettingSources.Flatten(node)}"));

    public IEnumerable<Secret> Secrets =>
        _headers.Select(header => header.Secret).Append(_connection).Append(CaFile).OfType<Secret>();

    /// <summary>The maximum number of files and sockets that the group's loads have open at once.</summary>
    public long MaxOpenFiles => (long)Options.MaxConcurrentLoads * OpenFilesPerLoad;

    /// <summary>The part of <see cref="MaxOpenFiles"/> without which the origin is not accepted.</summary>
    public int MinOpenFiles => Math.Min(Options.MaxConcurrentLoads, MinLoads) * OpenFilesPerLoad;

    public int OpenFilesPerLoad => this switch
    {
        { Database: not null } => SqlLoaderOptions.FileDescriptorsPerLoad,
        { Origin: { } origin } => // Each host has its own pool of connections.
            _rules.RedirectTargets.Select(RedirectPolicy.GetServer).Union([origin.Server]).Count(),
        { Directory: null } => 0,
        _ => 1,
    };

    private bool HasExplicitValueSize => Reader.Find("MaxValueSize") is not null;

    /// <summary>The sizes of files, or null if the explicit <see cref="MaxValueBytes"/> leaves none.</summary>
    private FileLimits? Files => HasExplicitValueSize && _sliceThreshold >= MaxValueBytes
        ? null
        : new FileLimits(Math.Min(_sliceThreshold, MaxValueBytes), MaxFileBytes, _sliceLength);

    private long MaxFileBytes => HasExplicitValueSize ? MaxValueBytes : long.MaxValue;

    /// <summary>Lowers the default of <see cref="MaxValueBytes"/>, and the slices, to what the plan allows.</summary>
    public void LimitDefaultValueSize(MemoryPlan plan)
    {
        _sliceLength = FileLimits.GetSliceLength(plan.EntryBytes);
        if (HasExplicitValueSize) return;
        MaxValueBytes = Math.Min(MaxValueBytes, plan.MaxBodyBytes);
        if (Database is null) return;

        // A database driver reads a value before its size is known, so all concurrent loads must fit at the limit.
        long copies = (long)SqlValueCopies * Math.Max(Options.MaxConcurrentLoads, 1);
        MaxValueBytes = Math.Min(MaxValueBytes, plan.WorkingBytes / copies);
    }

    /// <summary>Creates the origin's loader, with the current texts of the <see cref="Secrets"/>.</summary>
    public IOriginLoader CreateLoader(OriginLog log, TimeProvider time)
    {
        if (Directory is { } root)
        {
            return new FileLoader(root, MaxValueBytes, Options.LoadedTimeToLive, time)
            {
                HiddenFiles = _namedFiles,
                LargeFiles = Files,
            };
        }

        if (Database is not { } kind) return new HttpLoader(GetHttpOptions(), Options, log, time);

        var source = new SqlLoaderOptions(kind, _connection!.Text, _query!, (int)MaxValueBytes, Options);
        SqlLoader loader = source.CreateLoader(log);
        _namedFiles.Add(loader.Files.OfType<string>().Where(file => file.Length > 0));
        return loader;
    }

    /// <summary>Returns the options for the loader of a group whose origin is a web server.</summary>
    public HttpLoaderOptions GetHttpOptions() => new(Origin!, MaxValueBytes)
    {
        Headers = Array.ConvertAll(_headers, header => header.Resolve()),
        Authorities = CaFile is null ? null : ReadAuthorities(CaFile.Text),
        Files = Files,
        Rules = _rules,
        Bucket = _bucket,
    };

    private static X509Certificate2Collection ReadAuthorities(string pem)
    {
        X509Certificate2Collection authorities = [];
        authorities.ImportFromPem(pem);
        return authorities;
    }

    private static string? FindAuthorityError(string pem)
    {
        try
        {
            return ReadAuthorities(pem).Count > 0 ? null : "has no certificate in PEM format";
        }
        catch (CryptographicException)
        {
            return "has a damaged certificate";
        }
    }

    private static Parsed<long> ParseMaxValueSize(string text) =>
        InRange(text, Size, "1B", Quantity.FormatSize(StoreOptions.MaxValueBytesLimit));

    private static Parsed<long> ParseSliceThreshold(string text) =>
        InRange(text, Size, "64KB", Quantity.FormatSize(DefaultMaxValueBytes));

    private static Parsed<string> Invalid(string error) => Parsed<string>.Invalid(error);

    private string? FindConnectionError(string connection) =>
        Database is { } kind ? SqlLoaderOptions.FindConnectionError(kind, connection) : null;

    // Such a key is "not found" without a request, which would pass the test of an unreachable origin.
    private Parsed<string> ParseCheckKey(string text)
    {
        Parsed<string> key = AnyText(text);
        if (!key.IsValid) return key;
        if (_keys.Match(text) is null) return Invalid($"must match the key template, as '{_keys.SampleKey}' does");
        return Origin is { } origin && origin.GetUrl(text) is null
            ? Invalid("would add '.' or '..' to the path of the URL; choose another key")
            : key;
    }

    private Parsed<string> ReadKeyTemplate(string text)
    {
        var keys = KeyTemplate.TryParse(text);
        _keys = keys ?? _keys;
        return Check(text, keys is not null, text, KeyTemplate.ExpectedFormat);
    }

    private Parsed<string> ReadOrigin(string text)
    {
        string[] parts = text.Split(':', 2);
        switch (parts[0].ToLowerInvariant(), parts.ElementAtOrDefault(1))
        {
            case ("file", { } path):
                Directory = path;
                _onPathNamed?.Invoke(path);
                return System.IO.Directory.Exists(path)
                    ? Parsed<string>.Valid(text)
                    : Invalid($"names {parts[0]}:{SecretRedactor.Redact(path)}, a directory that does not exist");
            case ("sqlite", { Length: > 0 } path):
                return ReadDatabase(DatabaseKind.Sqlite, path);
            case (var name, null) when DatabaseUrl.GetKind(name) is { } kind:
                Database = kind;
                return Parsed<string>.Valid(text);
            case (var scheme, ['/', '/', ..]) when DatabaseUrl.GetKind(scheme) is { } kind:
                return ReadDatabase(kind, text);
            default:
                return ReadUrl(text);
        }
    }

    private Parsed<string> ReadDatabase(DatabaseKind kind, string connection)
    {
        Database = kind;
        Parsed<Secret> secret = Secret.FromText(connection, FindConnectionError);
        _connection = secret.Value;
        return new(connection, secret.Errors);
    }

    private Parsed<string> ReadUrl(string text)
    {
        if (OriginUrlTemplate.FindUnsupportedExpression(text, _keys) is { } expression)
        {
            return Invalid($"has {expression}, but only {{name}} and {{+name}} are supported; write each part on its "
                + "own, as in ?w={w}&h={h}, or write %7B and %7D for literal braces");
        }

        string template = text;
        if (text.TrimStart().StartsWith("s3:", StringComparison.OrdinalIgnoreCase))
        {
            Parsed<(S3Bucket, string)> s3 = S3OriginReader.Read(text, Reader);
            if (!s3.IsValid) return Invalid(s3.Errors[0]);
            (_bucket, template) = s3.Value;
        }

        // Without a key template, other words in braces are ordinary text, as long as a web server's URL has {key}.
        Origin = OriginUrlTemplate.TryParse(template, _keys);
        bool allowsWords = _keys == KeyTemplate.WholeKey && _bucket is null;
        string? unknown = KeyTemplate.Placeholder().Matches(text)
            .Select(placeholder => placeholder.Groups["name"].Value)
            .FirstOrDefault(name => !_keys.Names.Contains(name));
        if (unknown is not null && (Origin is null || !allowsWords))
        {
            return Invalid($"has {{{SecretRedactor.Redact(unknown)}}}, but key-template names no such part of the key");
        }

        if (Origin is not null) return Parsed<string>.Valid(text);

        // Quote only a URL. Other text may be the value in a connection string's password=VALUE.
        bool isUrl = text.Contains("://", StringComparison.Ordinal);
        return Invalid($"takes {OriginForm}" + (isUrl ? $", not '{SecretRedactor.Redact(text)}'" : ""));
    }

    /// <summary>Reports the settings that the kind of origin lacks, or does not use. Does not connect to it.</summary>
    private void ValidateOrigin(SettingNode[] bucketSettings)
    {
        bool isUrl = Reader.Find("From")?.Value?.Contains("://", StringComparison.Ordinal) is true;
        bool needsConnection = !isUrl && Database is DatabaseKind.Postgres or DatabaseKind.MySql;
        SettingNode[] connections = [.. ConnectionKeys.Select(Reader.Find).OfType<SettingNode>()];
        if (needsConnection && connections.Length != 1)
        {
            Reader.Reject(Reader.Section, "needs exactly one of connection, connection-file and connection-env");
        }

        if (!needsConnection && connections.Length > 0) Reader.Reject(connections[0], "needs from=postgres or mysql");
        if (Database is not null && Reader.Find("Query") is null) Reader.Reject(Reader.Section, "needs a query");
        RejectUnless(Database is not null, "Query", "a database");
        RejectUnless(Database is not null || Origin is not null, "KeyTemplate", "a web server or a database");
        RejectUnless(Directory is not null || Origin is not null, "SliceThreshold", "a web server or a directory");
        RejectUnless(Origin is not null, "Headers", "a web server");
        foreach (string key in ResponseRuleReader.GetUsedKeys(_rules))
        {
            RejectUnless(Origin is not null, key, "a web server");
        }

        RejectUnless(Origin is { UsesTls: true }, nameof(CaFile), "an https:// URL");
        foreach (SettingNode node in _bucket is null ? bucketSettings : [])
        {
            Reader.Reject(node, "needs an s3:// URL as the origin");
        }

        if (_bucket is not null && _headers.Any(header => header.ConflictsWithSignature))
        {
            Reader.Reject(Reader.Find("Headers")!, "cannot have Authorization or Host for an s3:// origin");
        }

        void RejectUnless(bool isUsed, string key, string origin)
        {
            if (!isUsed && Reader.Find(key) is { } node) Reader.Reject(node, $"needs {origin} as the origin");
        }
    }
}
