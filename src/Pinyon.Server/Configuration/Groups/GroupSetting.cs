using System.Collections.Immutable;
using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.Sql;

namespace Pinyon.Server.Configuration.Groups;

/// <summary>A configured group, and where its values come from.</summary>
/// <param name="Options">The group without its loader.</param>
internal sealed record GroupSetting(GroupOptions Options)
{
    /// <summary>The words that it was given, with good values or not.</summary>
    public ImmutableArray<GroupWord> Words { get; init; } = [];

    /// <summary>Where its values are loaded from over HTTP, if they are.</summary>
    public OriginUrlTemplate? Origin { get; init; }

    /// <summary>The directory that its values are loaded from, if they are.</summary>
    public string? Directory { get; init; }

    /// <summary>The kind of database that its values are loaded from, if they are.</summary>
    public DatabaseKind? Database { get; init; }

    /// <summary>The statement that selects a value.</summary>
    public string Query { get; init; } = "";

    /// <summary>The longest value to load.</summary>
    public long MaxLoadBytes { get; init; } = GroupWords.DefaultMaxLoadBytes;

    /// <summary>The key with which its loader is tried.</summary>
    public string CheckKey { get; init; } = "0";

    /// <summary>All that a loader of <see cref="Database"/> needs.</summary>
    public SqlLoaderOptions? Sql =>
        Database is { } kind ? new SqlLoaderOptions(kind, Connection, Query, (int)MaxLoadBytes, Options) : null;

    /// <summary>The most files and sockets that its loads have open at once.</summary>
    public int MostFiles => Options.MaxConcurrentLoads
        * (Database is not null ? SqlLoaderOptions.FileDescriptorsPerLoad : Origin is null && Directory is null ? 0 : 1);

    /// <summary>The connection string, or the file of SQLite. Not public: a record prints its public properties.
    /// </summary>
    internal string Connection { get; init; } = "";

    /// <summary>Whether it was given a word for an option.</summary>
    public bool Sets(string option) => Words.Any(word => word.Option == option);
}
