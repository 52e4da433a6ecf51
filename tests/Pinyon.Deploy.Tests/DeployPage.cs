using Pinyon.Cluster.Tests;

namespace Pinyon.Deploy.Tests;

/// <summary>Runs the commands of docs/operate/deploy.md unchanged.</summary>
internal static class DeployPage
{
    private const string Mark = "@@";

    public static string Text { get; } = File.ReadAllText(Path.Combine(Shell.Root, "docs", "operate", "deploy.md"));

    /// <summary>The commands of each section that has any, by its title.</summary>
    public static Dictionary<string, ShownCommand[]> Sections { get; } =
        Text.Split("\n##")
            .Select(text => (Title: text.Split('\n')[0].TrimStart('#', ' '), Commands: ShownCommand.In(text)))
            .Where(section => section.Commands.Length > 0)
            .ToDictionary();

    /// <summary>
    /// Runs the commands of a section, checks that each succeeds with the documented output, and returns all output.
    /// </summary>
    public static async Task<string> TypeAsync(this Shell shell, string title)
    {
        ShownCommand[] commands = Sections[title];

        // Hides the output of background commands and curl's progress meter.
        string output = await shell.RunAsync("curl() { command curl --no-progress-meter \"$@\"; }\n" + string.Concat(
            from command in commands
            let line = command.Line.EndsWith('&') ? $"{{ {command.Line} }} &>/run/terminal" : command.Line
            select $"printf '\\n{Mark}\\n'\n{line}\n"));
        string[] answers = output.Split($"\n{Mark}")[1..];
        for (int i = 0; i < commands.Length; i++) commands[i].ShouldHavePrinted(answers[i]);
        return output;
    }
}
