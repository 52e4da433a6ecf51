using System.Text;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Table;

namespace Pinyon.Server.Configuration;

/// <summary>The output of <c>--help</c> and <c>--version</c>.</summary>
internal static class HelpText
{
    private const string Head = """
        pinyon-server: one node of a distributed cache.

        Usage: pinyon-server [FLAG VALUE]...

        """;

    private const string Tail = """

        Information
          --help, -h, -?   Prints this text.
          --version        Prints the version.
          --health         Asks the node that runs with the same settings whether it
                           is ready; exit code 1 if it is not.
          --new-token NAME:RIGHTS
                           Makes a token for a client, and prints its line for the
                           file of --tokens. RIGHTS are read, write, admin, with
                           commas between them: shop:read,write

        Sources of a setting, the strongest first
          1. the command line:  --max-body 8MB  or  --max-body=8MB
          2. the environment:   PINYON__ and the flag's name, as shown above; empty
                                counts as not set
          3. the --config file: {"MaxBody": "8MB"}
          4. appsettings.json in the working directory: {"Pinyon": {"MaxBody": "8MB"}}
          In files and in the environment, case, - and _ in a name do not matter.
          In a file, an empty list counts as not set, and so does an empty text.

        Values
          SIZE is a number with B, KB, MB, GB or TB: powers of 1024, as for Redis.
          TIME is a number with ms, s, m or h.

        Exit codes
          0  stopped on request, or printed this text or the version
          1  --check: the configuration is good, but a loader failed
          2  the configuration is wrong: every fault is printed, nothing is started

        Examples
          A single node with 1 GB, for the programs of this machine:
            pinyon-server --memory 1GB

          Two members on one machine, each in a terminal of its own:
            pinyon-server --name n1 --http 9527 --peer-listen 7946
            pinyon-server --name n2 --http 9528 --peer-listen 7947 --join 127.0.0.1:7946

        """;

    /// <summary>The usual width of a terminal.</summary>
    private const int Columns = 80;

    public static string Version() =>
        $"pinyon-server {typeof(HelpText).Assembly.GetName().Version?.ToString(fieldCount: 3)}\n";

    public static string Help()
    {
        var text = new StringBuilder(Head);
        int column = Settings.All.Max(setting => Usage(setting).Length) + 3;
        foreach (IGrouping<string, Setting> section in Settings.All.GroupBy(setting => setting.Section))
        {
            text.Append('\n').Append(section.Key).Append('\n');
            foreach (Setting setting in section)
            {
                Append(text, Usage(setting), column, setting.Meaning);
                Append(text, "", column, $"{setting.EnvironmentName}; default: {setting.DefaultInWords}");
            }
        }

        text.Append("\nWords of a group, as in --groups 'users;ttl=60s;share=2'\n");
        foreach (GroupWord word in GroupWords.All)
        {
            string meaning = word.Meaning.Replace("`", "", StringComparison.Ordinal);
            Append(text, $";{word.Name}=", column, meaning);
            if (word.Default is not null) Append(text, "", column, $"default: {word.Default}");
        }

        return text.Append(Tail).ToString();
    }

    /// <summary>Appends a sentence in a column of its own, in as many lines as it needs.</summary>
    private static void Append(StringBuilder text, string before, int column, string sentence)
    {
        string line = "  " + before.PadRight(column);
        int start = line.Length;
        foreach (string word in sentence.Split(' '))
        {
            if (line.Length > start && line.Length + 1 + word.Length > Columns)
            {
                text.Append(line).Append('\n');
                line = new string(' ', start);
            }

            line += line.Length > start ? $" {word}" : word;
        }

        text.Append(line).Append('\n');
    }

    private static string Usage(Setting setting) => $"{setting.Flag} {setting.Shape}";
}
