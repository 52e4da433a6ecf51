using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;
using static Pinyon.Server.Configuration.Sources.SettingReader;

namespace Pinyon.Server.Configuration;

/// <summary>Where the HTTP dialects answer.</summary>
/// <param name="Root">The dialect of all paths that belong to no other.</param>
/// <param name="ApiGroup">The group of GeeCache's and springcache's API, whose requests name none.</param>
/// <param name="GeecachePath">A prefix of GeeCache's group and key: <c>_geecache/</c>.</param>
/// <param name="PythonPath">The same for the Python cache.</param>
internal sealed record DialectOptions(RootApi Root, string ApiGroup, string GeecachePath, string PythonPath)
{
    /// <summary>Where the node's own paths are; a test compares them with the routes.</summary>
    private static readonly string[] Prefixes =
        ["healthz/", "ui/", "explainz/", "sdcs/", "gee/", "_geecache/", "cache/", "documents/", "spring/", "api/"];

    /// <param name="settings">Finds the settings.</param>
    /// <param name="groups">The names of the node's groups.</param>
    /// <param name="faults">Receives a sentence for everything that is wrong.</param>
    public static DialectOptions Read(SettingReader settings, IReadOnlyList<string> groups, List<string> faults)
    {
        Reading<string> group = settings.Read(DialectSettings.ApiGroup);
        if (group.IsGood && !groups.Contains(group.Value))
        {
            faults.Add($"{group.Subject} is '{group.Value}', but the groups are {string.Join(", ", groups)}");
        }

        List<string> taken = [.. Prefixes];
        return new DialectOptions(
            settings.Read(DialectSettings.Root).Value,
            group.Or(groups.Contains(DemoScoresLoader.GroupName) ? DemoScoresLoader.GroupName : PinyonNodeOptions.DefaultGroup),
            ReadPath(DialectSettings.GeecachePath),
            ReadPath(DialectSettings.Basepath));

        string ReadPath(Setting<string> setting)
        {
            (string subject, bool isGood, string path) = settings.Read(setting);
            if (!isGood || path == setting.Parse(setting.Default!).Value) return path;
            if (taken.Find(other => IsUnder(path, other) || IsUnder(other, path)) is { } first)
            {
                faults.Add($"{subject} /{path} overlaps with /{first}; choose another path");
            }

            taken.Add(path);
            return path;
        }

        static bool IsUnder(string path, string prefix) => path.StartsWith(prefix, StringComparison.Ordinal);
    }
}
