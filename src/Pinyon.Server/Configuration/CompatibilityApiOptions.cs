using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>
/// The settings of the HTTP APIs that imitate other cache servers: their URL paths, and the cache group that they use.
/// </summary>
/// <param name="Root">The API that serves every path that belongs to no other API.</param>
/// <param name="ApiGroup">
/// The cache group for GeeCache's and springcache's <c>/api</c>, whose requests name no group.
/// </param>
/// <param name="GeecachePath">The prefix of GeeCache's <c>GROUP/KEY</c> paths, such as <c>_geecache/</c>.</param>
/// <param name="PythonPath">The prefix of the Python cache's <c>GROUP/KEY</c> paths, such as <c>cache/</c>.</param>
internal sealed record CompatibilityApiOptions(RootApi Root, string ApiGroup, string GeecachePath, string PythonPath)
{
    /// <summary>
    /// The path prefixes of the server's built-in routes, with which a configured prefix must not overlap. A test
    /// checks that this list matches the route table.
    /// </summary>
    private static readonly string[] ReservedPrefixes =
    [
        "v1/", "healthz/", "ui/", "sdcs/", "gee/", "_geecache/", "cache/", "documents/", "spring/", "api/",
    ];

    public static CompatibilityApiOptions Read(SettingSources settings, string[] groups, List<string> errors)
    {
        string defaultGroup =
            groups.Contains(DemoScoresLoader.GroupName) ? DemoScoresLoader.GroupName : PinyonNodeOptions.DefaultGroup;
        string group = settings.Read("--api-group", ValueParsers.AnyText, defaultGroup);
        if (!groups.Contains(group))
        {
            string known = string.Join(", ", groups);
            errors.Add(
                $"{settings.Describe("--api-group")} is '{SecretRedactor.Redact(group)}', but the groups are {known}.");
        }

        List<string> used = [.. ReservedPrefixes];
        RootApi root = settings.Read("--root-api", ValueParsers.EnumName<RootApi>);
        return new CompatibilityApiOptions(root, group, ReadPrefix("--geecache-path"), ReadPrefix("--basepath"));

        string ReadPrefix(string flag)
        {
            string standard = ParsePrefix(Settings.Get(flag).Default!).Value;
            string path = settings.Read(flag, ParsePrefix, standard);
            if (path != standard && used.Find(other => IsUnder(path, other) || IsUnder(other, path)) is { } first)
            {
                errors.Add($"{settings.Describe(flag)} /{path} overlaps with /{first}; choose another path.");
            }

            used.Add(path);
            return path;
        }

        static bool IsUnder(string path, string prefix) => path.StartsWith(prefix, StringComparison.Ordinal);
    }

    /// <summary>Parses a path prefix, and returns it without a leading slash but with a trailing one.</summary>
    private static Parsed<string> ParsePrefix(string text)
    {
        string path = text.Trim('/');
        bool isValid = path.Length > 0 && path.All(c => char.IsAsciiLetterOrDigit(c) || "/-._~".Contains(c));
        return ValueParsers.Check(text, isValid, $"{path}/", "a path of letters, digits and -._~ such as /cache");
    }
}
