using System.Reflection;
using System.Text;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration;

/// <summary>Generates the output of <c>--help</c>, <c>--help-all</c> and <c>--version</c>.</summary>
internal static class HelpText
{
    /// <summary>
    /// The advice that ends the error message for an unknown flag or key, if there is no similar name to suggest.
    /// </summary>
    public const string Hint = "--help-all lists them.";

    private const int TerminalWidth = 80;

    private const string Header = """
        pinyon-server: one node of a distributed cache.
        Usage: pinyon-server [--local-cluster COUNT] [FLAG VALUE]...


        """;

    private const string Examples = """

        One node with 1 GB of memory; then a cluster of two, in separate terminals:
          pinyon-server --memory 1GB
          pinyon-server --name n1 --http 9527 --peer-listen 7946
          pinyon-server --name n2 --http 9528 --peer-listen 7947 --join 127.0.0.1:7946
        Store a value with the REST API, which /v1/openapi.json describes:
          curl -X PUT http://127.0.0.1:8080/v1/groups/default/keys/pine -d nut

        """;

    private const string Reference = """

        Commands
          --help, -h, -?   Lists the common flags.
          --help-all       Prints this text.
          --version        Prints the version, the revision and the peer protocol.
          --health         Exits with code 0 if the node that runs with the same
                           settings is serving, and with 1 otherwise.
          --local-cluster COUNT
                           Runs 1 to 64 nodes on this machine until Ctrl-C, and passes
                           the other flags to each. A port is that of the first node,
                           and each further node uses the next. The defaults become
                           --http 9527 --resp 9727 --peer-listen 7946 --memory 256MB
                           --replicas 1 --log-level warning, and a majority of the
                           nodes for --min-members.
          --new-token NAME:PERMISSIONS[:GROUPS]
                           Creates a client token, and prints its line for the
                           --tokens file. The permissions are read, write and admin,
                           for example shop:read,write. With shop:read:carts,users the
                           token is limited to the groups carts and users.

        Sources of a setting, highest priority first
          1. the command line:  --memory 1GB  or  --memory=1GB
          2. the environment:   PINYON__MEMORY_BYTES=1GB
          3. the --config file: {"MemoryBytes": "1GB"}
          4. appsettings.json in the working directory: {"Pinyon": {"MemoryBytes": ...}}
          Case, - and _ in a key are ignored. An empty variable, string or array counts
          as not set, except for --tokens. White space around a value is ignored.

        Values
          SIZE is a number with B, KB, MB, GB or TB (powers of 1024), or Ki, Mi, Gi, Ti.
          TIME is a number with ms, s, m, h or d, or has the form 1m30s or 00:01:30.
          An on|off flag also takes yes or no. Without a value, it means on.
          A PORT alone listens on 127.0.0.1, and :PORT on 0.0.0.0.

        Exit codes
          0  normal shutdown
          1  --check: the configuration is valid, but a loader failed;
             --peer: a member did not register in time
          2  the configuration is invalid; all errors are printed

        """;

    /// <summary>Returns the version, followed by "+" and the Git revision if the build knew it.</summary>
    public static string GetVersion()
    {
        var version = typeof(HelpText).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>();
        return $"pinyon-server {version?.InformationalVersion}, peer protocol {ProtocolVersions.Previous} to "
            + $"{ProtocolVersions.Current}\n";
    }

    /// <summary>Returns the common flags and some examples, which fit on one screen.</summary>
    public static string GetShortHelp()
    {
        var text = new StringBuilder(Header);
        foreach (Setting setting in Settings.All.Where(setting => setting.Summary is not null))
        {
            text.Append($"  {setting.Usage,-28}{setting.Summary}\n");
        }

        return text.Append($"  {CommandLine.HelpAll,-28}Lists all flags and group options\n{Examples}").ToString();
    }

    public static string GetFullHelp()
    {
        var text = new StringBuilder(Header.TrimEnd()).Append('\n');
        foreach ((string title, Setting[] rows) in Settings.Sections)
        {
            text.Append($"\n{title}\n");
            foreach (Setting row in rows)
            {
                AppendEntry(text, row.Usage, row.Description, $"{row.Variable}; default: {row.DefaultText}");
            }
        }

        text.Append("\nGroup options, as in --groups 'users;ttl=60s;share=2'\n");
        foreach ((string key, string? value, string description) in GroupOptionTable.All)
        {
            string plain = description.Replace("`", "", StringComparison.Ordinal);
            AppendEntry(
                text, $";{GroupListParser.GetOptionName(key)}=", plain, $"key: {key}; default: {value ?? "none"}");
        }

        return text.Append(Reference).Append(Examples).ToString();
    }

    /// <summary>Appends a heading, followed by indented paragraphs that are wrapped to the terminal's width.</summary>
    private static void AppendEntry(StringBuilder text, string heading, params string[] paragraphs)
    {
        const string Indent = "     ";
        text.Append($"  {heading}\n");
        foreach (string paragraph in paragraphs)
        {
            string line = Indent;
            foreach (string word in paragraph.Split(' '))
            {
                if (line.Length + 1 + word.Length > TerminalWidth)
                {
                    text.Append(line).Append('\n');
                    line = Indent;
                }

                line += $" {word}";
            }

            text.Append(line).Append('\n');
        }
    }
}
