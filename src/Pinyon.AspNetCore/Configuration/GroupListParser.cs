using System.Text.Json;
using System.Text.RegularExpressions;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>
/// Parses the <c>Groups</c> setting when it is given as a single string, as in a command-line flag or an environment
/// variable. The result is one configuration section per cache group.
/// </summary>
/// <remarks>
/// The text is a comma-separated list or a JSON object. These two are equivalent:
/// <code>
///   users=file:/srv/users;ttl=60s, sessions;time-to-idle=30m
///   {"users": {"From": "file:/srv/users", "TimeToLive": "60s"}, "sessions": {"TimeToIdle": "30m"}}
/// </code>
/// In a list, write a comma or semicolon in a URL as %2C or %3B. An SQL query that contains one requires JSON.
/// </remarks>
internal static partial class GroupListParser
{
    public const string Form = "NAME or NAME=FROM, followed by any number of ;OPTION=VALUE";

    private static readonly (string Name, string Key)[] ShortNames =
    [
        ("ttl", nameof(GroupOptions.TimeToLive)),
        ("not-found-ttl", nameof(GroupOptions.NotFoundTimeToLive)),
        ("jitter", nameof(GroupOptions.JitterRatio)),
        ("share", nameof(GroupOptions.CapacityShare)),
        ("replicas", nameof(GroupOptions.ReplicaCount)),
        ("db", nameof(GroupOptions.RedisDatabase)),
        ("hash-tags", nameof(GroupOptions.UseHashTags)),
        ("near-cache", nameof(GroupOptions.EnableNearCache)),
        ("near-cache-min-reads", nameof(GroupOptions.NearCacheMinReadsPerSecond)),
    ];

    /// <summary>
    /// Returns the name that a cache group option has in a list such as <c>users;ttl=60s</c>. This is the option's
    /// short name (<c>ttl</c> for <c>TimeToLive</c>) if it has one, and otherwise <paramref name="key"/> in kebab case.
    /// </summary>
    public static string GetOptionName(string key) =>
        Array.Find(ShortNames, option => option.Key == key).Name ?? JsonNamingPolicy.KebabCaseLower.ConvertName(key);

    /// <summary>
    /// Parses the text of the <c>Groups</c> setting, a comma-separated list or a JSON object, into one configuration
    /// section per cache group.
    /// </summary>
    /// <param name="text">The value of the setting.</param>
    /// <param name="subject">The name of the setting, for use in error messages.</param>
    public static Parsed<SettingNode[]> Parse(string text, string subject)
    {
        string GetSubject(params string[] path) => path is [var group, .. var keys]
            ? $"{subject} (group '{SecretRedactor.Redact(group)}') {RedactKeys(keys)}".Trim()
            : subject;

        if (text.TrimStart().StartsWith('{'))
        {
            Parsed<SettingNode> json = SettingNode.FromJson(text, GetSubject);
            return new(json.IsValid ? [.. json.Value.Children] : [], json.Errors);
        }

        // Reject a list that contains a database connection string. The code below would split the connection string at
        // its semicolons, and its "unknown option" errors could then print parts of the password.
        if (ConnectionString().IsMatch(text))
        {
            return new([], ["cannot contain a connection string; use connection-file, connection-env or JSON"]);
        }

        if (UrlWithUser().IsMatch(text)) return new([], ["cannot contain a URL with a user or password"]);
        if (CommaInQuery().IsMatch(text))
        {
            return new([], ["has a comma in a URL's query; write it as %2C, or add a space if another group follows"]);
        }

        if (CommaInList().IsMatch(text)) return new([], ["has a comma in an option's list; use spaces instead"]);
        if (SecondOverrideLevel().IsMatch(text))
        {
            return new([], ["has a list in override-cache-headers; give one level, which includes the earlier ones"]);
        }

        var groups = ListOf<SettingNode>(text, entry =>
        {
            string[][] pairs = [.. entry.Split(';').Select(pair => pair.Split('=', 2, StringSplitOptions.TrimEntries))];
            string name = pairs[0][0];

            if (Array.Exists(pairs, pair => pair[0] is ""))
            {
                return new(null!, [$"takes groups of the form {Form}, not '{SecretRedactor.Redact(entry)}'"]);
            }

            if (name is ['"' or '\'', ..]) return new(null!, ["has quotes around a group's name; remove them"]);

            var group = new SettingNode(name, GetSubject(name)) { IsListEntry = true };
            if (pairs[0] is [_, var origin]) group.Children.Add(new("from", GetSubject(name, "from"), origin));
            foreach (string[] pair in pairs.Skip(1))
            {
                string? key = Array.Find(ShortNames, option => SettingNode.KeysEqual(option.Name, pair[0])).Key;
                group.Children.Add(new(key ?? pair[0], GetSubject(name, pair[0]), pair.ElementAtOrDefault(1) ?? ""));
            }

            return Parsed<SettingNode>.Valid(group);
        });
        return new([.. groups.Value], groups.Errors);
    }

    private static string RedactKeys(string[] keys) => string.Join(':', keys.Select(SecretRedactor.RedactName));

    [GeneratedRegex(
        @";\s*(?:connection|password|pwd)\s*=|(?:postgres|postgresql|mysql|mariadb)://", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex ConnectionString();

    /// <summary>Matches a URL with user information, even if the password contains a slash.</summary>
    [GeneratedRegex(@"://(?:[^/]*|[^/\[:]*:\d*[^\d/][^{]*)@", RegexOptions.None, 1000)]
    private static partial Regex UrlWithUser();

    /// <summary>Matches a comma after a query, unless a space or a group with an origin follows.</summary>
    [GeneratedRegex(@"://[^;,?]*\?[^;,]*,(?!\s|[^;,=&]+=\w+:)", RegexOptions.None, 1000)]
    private static partial Regex CommaInQuery();

    /// <summary>Matches a list option whose next item would be taken for the name of a group.</summary>
    [GeneratedRegex(
        @";\s*(?:not[-_]?found[-_]?statuses\s*=[^;,]*,\s*4\d\d(?![^\s;,])"
        + @"|redirect[-_]?targets\s*=[^;,]*,\s*(?:/|https?://))",
        RegexOptions.IgnoreCase,
        1000)]
    private static partial Regex CommaInList();

    /// <summary>Matches two levels. After <c>on</c> or <c>off</c>, the word is a group's name, as in 0.3.0.</summary>
    [GeneratedRegex(
        @"cache[-_]?headers\s*=\s*(?:private|no-?store)\s*,\s*(?:private|no-?store)\s*(?![^;,])",
        RegexOptions.IgnoreCase,
        1000)]
    private static partial Regex SecondOverrideLevel();
}
