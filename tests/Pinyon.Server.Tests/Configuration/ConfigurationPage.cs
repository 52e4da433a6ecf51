using System.Text;
using System.Text.RegularExpressions;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Generates docs/reference/configuration.md from the tables of settings and group options.</summary>
internal static partial class ConfigurationPage
{
    private const int Width = 120;

    private const string Introduction = """
        # Settings and limits

        <!-- Up to "Limits", a test generates this page from src/Pinyon.Server/Configuration/Settings.cs. -->

        This page lists the settings of `pinyon-server`, of [.NET applications](#applications) and of
        [cache groups](#group-options), and then the [limits](#limits) that a client can reach. The server takes each
        setting from the first source that has it:

        1. a flag: `--memory 1GB`;
        2. an environment variable: `PINYON__MEMORY_BYTES=1GB`;
        3. a key in the JSON file named by `--config`: `{"MemoryBytes": "1GB"}`;
        4. a key in the `Pinyon` section of `appsettings.json` in the working directory.

        A variable's name is `PINYON__` followed by the key, with `__` in place of `:`. The form `Pinyon:Tokens` works
        too. Case, `-` and `_` within a key are ignored, but the name of a cache group must be spelled exactly. An empty
        value counts as not set.

        The server prints every error in its settings, and exits with code 2. Besides unknown keys and invalid values,
        it refuses an empty `Tokens`, quotes around a variable's value, and a variable with only one underscore after
        `PINYON`, such as `PINYON_TOKENS`. It also refuses a group whose name differs only in case, `-` or `_` from that
        of a built-in group, or of a group in a source with a lower priority.

        Flags, variables and files share one grammar, which ignores white space around a value:

        | Value | Forms |
        |---|---|
        | Size | A number with `B`, `KB`, `MB`, `GB` or `TB`, in powers of 1024: `256MB`, `256 MB`, `256Mi`, `0.5GB` |
        | Duration | Numbers with `d`, `h`, `m`, `s` or `ms`: `7d`, `1m30s`, `1.5s`; or `00:01:30`. Not `M`. |
        | Switch | `on`, `true`, `yes` or `1`, and `off`, `false`, `no` or `0`. A flag without a value means `on`. |
        | Endpoint | `ADDR:PORT`. A port alone listens on 127.0.0.1, and `:8080` means `0.0.0.0:8080`. |
        | List | Items separated by commas, or a JSON array |

        Files may be UTF-8, or UTF-16 with a byte order mark, and their lines may end with LF, CR LF or CR.

        Keys marked † also work in .NET applications.

        """;

    private const string Applications = """

        ## Applications

        A .NET application reads the keys marked † from the `Pinyon` section of its configuration, which overrides the
        `PinyonOptions` set in code. Five more keys exist for applications:

        * `Servers` lists the peer addresses of servers, and makes the application
          [their client](../dotnet/clients.md).
        * `EnableLocalCache` controls L1 and the near cache. It is on, except for clients on AWS Lambda, Azure Functions
          and Cloud Run.
        * `MaxTypedLocalBytes` limits the typed groups' L1.
        * `GroupPrefix` gives the application
          [its own groups](../dotnet/clients.md#share-servers-among-applications).
        * `JoinLocal` forms a cluster of the instances on one machine. It is on in the Development environment, unless
          membership is configured. Elsewhere, an application without a source of members must set it.

        Some defaults of an application differ from the server's. `MemoryBytes` is a quarter of the available memory, up
        to 256 MB, `MigrationTimeout` is 25 s, and `MigrationBytesPerSecond` is unlimited. In a cluster across machines,
        `PeerEndpoint` listens on all interfaces.

        `Groups:hybrid` also accepts the options of `HybridCache`: `Expiration`, `LocalCacheExpiration`, `MaxKeyLength`,
        `MaxPayloadBytes`, `MaxLocalEntries`, `MaxLocalBytes`, `MaxFactoryTime`, `MaxOutageStaleness`,
        `CompressAboveBytes`, `TrackDependencies` and `ReportTagMetrics`. A keyed `HybridCache` uses the group
        `hybrid-KEY`.

        In an application, spell a key the same way in all sources, because a spelling with underscores wins:
        `PINYON__MEMORY_BYTES` overrides even `--Pinyon:MemoryBytes`. Likewise, a comma-separated list overrides an
        array. Invalid values and unknown keys stop the host with one exception that lists every error. Group names are
        case-sensitive, and a misspelled one adds another group.

        """;

    private const string GroupOptions = """

        ## Group options

        On the command line, use a group option's name: `--groups 'users;ttl=60s'`. Elsewhere, use its key:
        `"Groups": {"users": {"TimeToLive": "60s"}}` or `PINYON__GROUPS__users__TIME_TO_LIVE=60s`. Keys from several
        sources are merged, but a list such as `--groups 'users,orders'` replaces the groups of lower-priority sources.

        The options up to `max-value-size` describe a group's [origin](../server/origins.md) in the server.

        | Name, key | Default | Description |
        |---|---|---|

        """;

    /// <summary>Returns the new page. Its last section, on limits, is written by hand and kept as it is.</summary>
    public static string Write(string oldPage)
    {
        var page = new StringBuilder(Introduction);
        foreach ((string title, Setting[] rows) in Settings.Sections)
        {
            page.Append($"\n## {title}\n");
            foreach (Setting setting in rows) Append(page, setting);
        }

        page.Append(Applications).Append(GroupOptions);
        foreach ((string key, string? value, string description) in GroupOptionTable.All)
        {
            page.Append($"| `{GroupListParser.GetOptionName(key)}`, `{key}` | {value ?? "none"} | {description} |\n");
        }

        return page + oldPage[oldPage.IndexOf("\n## Limits\n", StringComparison.Ordinal)..];
    }

    private static void Append(StringBuilder page, Setting setting)
    {
        page.Append($"\n### `{setting.Usage}`\n\n");
        AppendWrapped(page, MarkCode($"{setting.Description} {setting.TradeOff}".TrimEnd()));
        page.Append('\n');

        string value = setting.Default is null ? MarkCode(setting.DefaultText) : $"`{setting.Default}`";
        string range = setting switch
        {
            { Max: not null } => $" Range: {setting.Min} to {setting.Max}.",
            { Min: not null } => $" Minimum: {setting.Min}.",
            _ => "",
        };
        bool isShared = setting.Key.StartsWith("Etcd:", StringComparison.Ordinal)
            || typeof(PinyonOptions).GetProperty(setting.Key.Split(':')[0]) is not null;
        string key = setting.Flag is "--config" ? $"Variable: `{setting.Variable}`" : $"Key: `{setting.Key}`";
        AppendWrapped(page, $"Default: {value}.{range} {key}{(isShared ? "†" : "")}.");
    }

    /// <summary>Formats the flags, URLs, wildcards and JSON in a help text as Markdown code.</summary>
    private static string MarkCode(string text) => Code().Replace(text, "`$0`");

    private static void AppendWrapped(StringBuilder page, string text)
    {
        string[] words = text.Split(' ');
        int column = words[0].Length;
        page.Append(words[0]);
        foreach (string word in words.Skip(1))
        {
            bool breaks = column + 1 + word.Length > Width;
            page.Append(breaks ? '\n' : ' ').Append(word);
            column = (breaks ? 0 : column + 1) + word.Length;
        }

        page.Append('\n');
    }

    [GeneratedRegex(
        @"--[a-z-]+|http://[\w.:]+\d|[\w:]*\*(\.[\w.]+)?|\{"".*\}\}|[\w/?-]+=\S*\w|openssl rand -hex 32|\bEx\b",
        RegexOptions.ExplicitCapture,
        60_000)]
    private static partial Regex Code();
}
