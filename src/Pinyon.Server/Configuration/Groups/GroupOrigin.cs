using System.Text;
using System.Text.RegularExpressions;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.Sql;

namespace Pinyon.Server.Configuration.Groups;

/// <summary>Parses the words that say where a group's values come from.</summary>
/// <remarks>A password may be given to the wrong word, so no problem repeats a text that may hold one.</remarks>
internal static partial class GroupOrigin
{
    public const string Form = $"file:DIRECTORY, sqlite:FILE, postgres, mysql, mariadb or {OriginUrlTemplate.ExpectedFormat}";

    private const string Connections = "connection, connection-file and connection-env";

    public static Parsed<GroupSetting> TakeFrom(GroupSetting group, string text)
    {
        string[] parts = text.Split(':', 2);
        string? path = parts.ElementAtOrDefault(1);
        GroupSetting? taken = (parts[0].ToLowerInvariant(), path) switch
        {
            ("file", not null) => group with { Directory = path },
            ("sqlite", { Length: > 0 }) => group with { Database = DatabaseKind.Sqlite, Connection = path },
            ("postgres" or "postgresql", null) => group with { Database = DatabaseKind.Postgres },
            ("mysql" or "mariadb", null) => group with { Database = DatabaseKind.MySql },
            _ => OriginUrlTemplate.TryParse(text) is { } origin ? group with { Origin = origin } : null,
        };
        if (taken is null) return Parsed<GroupSetting>.Bad($"takes {Form}, not {Quoted(text)}");
        return taken.Directory is null || Directory.Exists(path)
            ? Parsed<GroupSetting>.Good(taken)
            : Parsed<GroupSetting>.Bad($"names {text}, a directory that does not exist");
    }

    public static Parsed<string> Query(string text) => QuotesAndKeys().Matches(text).Any(word => word.Value is "@key")
        ? Parsed<string>.Good(text.TrimEnd().TrimEnd(';'))
        : Parsed<string>.Bad("needs @key without quotes, as in SELECT v FROM t WHERE k = @key");

    public static Parsed<string> Connection(string text) =>
        string.IsNullOrWhiteSpace(text) ? Parsed<string>.Bad("is empty") : Parsed<string>.Good(text.Trim());

    public static Parsed<string> ConnectionInFile(string path)
    {
        Parsed<byte[]> file = SmallFile.Read(path);
        return file.IsGood
            ? Connection(Encoding.UTF8.GetString(file.Value).TrimStart('\uFEFF'))
            : Parsed<string>.Bad($"names {Quoted(path)}, which {file.Problems[0]}");
    }

    public static Parsed<string> ConnectionInVariable(string name) =>
        Environment.GetEnvironmentVariable(name) is { } text
            ? Connection(text)
            : Parsed<string>.Bad($"names {Quoted(name)}, which is not in the environment");

    /// <summary>What is wrong with these words together. Connects to nothing.</summary>
    public static IEnumerable<string> ProblemsOf(GroupSetting group)
    {
        GroupWord[] connections = [.. group.Words.Where(word => word.Option == nameof(group.Connection))];
        bool isServer = group.Database is DatabaseKind.Postgres or DatabaseKind.MySql;
        bool isKnown = group is not { Database: null, Origin: null, Directory: null };
        if (!isKnown && group.Sets(nameof(GroupOptions.Loader))) yield break;   // from has its own problem

        if (isServer && connections.Length != 1) yield return $"needs exactly one of {Connections}";
        if (!isServer && connections.Length > 0) yield return $"{connections[0].Name} needs from=postgres or mysql";
        if (group.Sets(nameof(group.Query)) != group.Database.HasValue)
        {
            yield return group.Database is null ? "query needs a database in from" : "needs a query";
        }

        // The limits have rules of their own.
        GroupSetting plain = group with { Options = new GroupOptions { Name = group.Options.Name } };
        if (group.Connection.Length > 0 && plain.Sql?.Validate() is { } problem) yield return problem;
    }

    /// <summary>A text for a problem, up to where it looks like a connection string or a URL with a user.</summary>
    public static string Quoted(string text) =>
        text.AsSpan().ContainsAny('=', '@') ? $"'{text[..(text.AsSpan().IndexOfAny(":=@") + 1)]}...'" : $"'{text}'";

    [GeneratedRegex("""'[^']*'|"[^"]*"|--[^\n]*|/\*.*?\*/|@key\b""", RegexOptions.Singleline, 1000)]
    private static partial Regex QuotesAndKeys();
}
