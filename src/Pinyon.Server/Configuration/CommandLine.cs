using Pinyon.AspNetCore.Configuration;
using Pinyon.Text;

namespace Pinyon.Server.Configuration;

/// <summary>Splits the command line into flags and their unparsed values.</summary>
internal static class CommandLine
{
    public const string Help = "--help";
    public const string HelpAll = "--help-all";
    public const string Version = "--version";
    public const string Health = "--health";
    public const string NewToken = "--new-token";

    private static readonly string[] Flags =
        [.. Settings.All.Select(setting => setting.Flag), Help, HelpAll, Version, Health, NewToken];

    /// <summary>
    /// The flags that the server accepts for compatibility with other cache servers. They may also be written with a
    /// single hyphen (<c>-port</c>), as is usual for Go programs.
    /// </summary>
    private static readonly string[] GoFlags = [.. Settings.ImitatedFlags.Select(row => row.Flag), "--name", "--etcd"];

    /// <summary>
    /// Splits the command line into flags, and returns their values by flag. A flag has one value for each time that it
    /// occurs, and that value is null if none was given.
    /// </summary>
    /// <param name="arguments">The command line. A flag's value follows an equals sign or is the next argument.</param>
    /// <param name="errors">Receives an error for each unknown flag, and for each value that follows no flag.</param>
    public static ILookup<string, string?> Parse(IReadOnlyList<string> arguments, List<string> errors)
    {
        List<(string Flag, string? Value)> given = [];
        var remaining = new Queue<string>(arguments);
        bool hasEnded = false;
        while (remaining.TryDequeue(out string? argument))
        {
            hasEnded |= argument is "--";
            if (argument is "--") continue;
            if (!argument.StartsWith('-'))
            {
                errors.Add($"'{SecretRedactor.Redact(argument)}' belongs to no flag; a value follows its flag, as in "
                    + "--memory 256MB.");
                continue;
            }

            string[] parts = argument.Split('=', 2);
            string flag = Normalize(parts[0]);
            string? value = parts is [_, { Length: > 0 } attached] ? attached : null;
            bool takesNext = parts.Length == 1 && flag is not (Help or HelpAll or Version or Health);
            if (takesNext && remaining.TryPeek(out string? next) && !IsFlag(next)) value = remaining.Dequeue();
            else if (takesNext && Settings.All.Any(setting => setting.IsSwitch && setting.Flag == flag)) value = "on";

            if (!Flags.Contains(flag))
            {
                string? nearest = Spelling.FindNearest(flag, Flags, name => name);
                string hint = nearest is null ? HelpText.Hint : $"did you mean {nearest}?";
                errors.Add($"{SecretRedactor.Redact(flag)} is not a flag; {hint}");
            }
            else if (hasEnded)
            {
                errors.Add($"{flag} follows a lone --, which ends the flags.");
            }
            else
            {
                given.Add((flag, value));
            }
        }

        return given.ToLookup(pair => pair.Flag, pair => pair.Value, StringComparer.Ordinal);
    }

    private static bool IsFlag(string argument) =>
        Normalize(argument.Split('=')[0]).StartsWith("--", StringComparison.Ordinal);

    private static string Normalize(string flag)
    {
        if (flag is "-h" or "-?") return Help;
        return GoFlags.Contains($"-{flag}") ? $"-{flag}" : flag;
    }
}
