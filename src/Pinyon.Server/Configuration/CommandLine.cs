namespace Pinyon.Server.Configuration;

/// <summary>Splits the command line into flags and their unparsed values.</summary>
internal static class CommandLine
{
    public const string Help = "--help";
    public const string HelpAll = "--help-all";
    public const string Version = "--version";
    public const string Health = "--health";
    public const string NewToken = "--new-token";
    public const string LocalCluster = "--local-cluster";

    private static readonly string[] CommandFlags = [Help, HelpAll, Version, Health, NewToken, LocalCluster];

    private static readonly string[] Flags = [.. Settings.All.Select(setting => setting.Flag), .. CommandFlags];

    /// <summary>
    /// The flags that the server accepts for compatibility with other cache servers. They may also be written with a
    /// single hyphen (<c>-port</c>), as is usual for Go programs.
    /// </summary>
    private static readonly string[] GoFlags =
        [.. Settings.ImitatedFlags.Select(row => row.Flag), "--name", "--etcd", "--replicas"];

    /// <summary>The common flags of redis-server, each with the advice that its error message gives.</summary>
    private static readonly Dictionary<string, string> RedisServerFlags = new(StringComparer.Ordinal)
    {
        ["--appendonly"] = "Pinyon writes nothing to disk",
        ["--bind"] = "use --resp ADDR:PORT",
        ["--cluster-enabled"] = "use --resp-cluster",
        ["--maxclients"] = "use --max-connections",
        ["--maxmemory"] = "use --memory",
        ["--maxmemory-policy"] = "use --eviction and --eviction-scope",
        ["--requirepass"] = "use --tokens, with a token from --new-token as the password",
        ["--save"] = "Pinyon writes nothing to disk",
        ["--tls-cert-file"] = "use --http-cert, which applies to --resp too",
        ["--tls-key-file"] = "use --http-key, which applies to --resp too",
        ["--tls-port"] = "use --resp with --http-cert and --http-key",
    };

    /// <summary>
    /// Splits the command line into flags, and returns their values by flag. A flag has one value for each time that it
    /// occurs, and that value is null if none was given.
    /// </summary>
    /// <param name="arguments">The command line. A flag's value follows an equals sign or is the next argument.</param>
    /// <param name="errors">Receives an error for each unknown flag, and for each value that follows no flag.</param>
    public static ILookup<string, string?> Parse(IReadOnlyList<string> arguments, List<string> errors)
    {
        List<(string Flag, string? Value)> given = [];
        var remaining = new Queue<string>(arguments.Select(argument => argument.Trim()));
        bool hasEnded = false;
        bool followsFlagWithoutValue = false;
        while (remaining.TryDequeue(out string? argument))
        {
            // Errors name an argument by its position if it may be a value, because a value may be a password.
            string position = $"Argument {arguments.Count - remaining.Count}";
            hasEnded |= argument is "--";
            if (argument is "--") continue;
            if (!argument.StartsWith('-'))
            {
                errors.Add($"{position} belongs to no flag; a value follows its flag, as in --memory 256MB.");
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
                bool mayBeValue = followsFlagWithoutValue || !IsFlag(flag);
                errors.Add(DescribeUnknownFlag(flag, mayBeValue ? position : null));
            }
            else if (hasEnded)
            {
                errors.Add($"{flag} follows a lone --, which ends the flags.");
            }
            else
            {
                given.Add((flag, value));
            }

            followsFlagWithoutValue = value is null;
        }

        return given.ToLookup(pair => pair.Flag, pair => pair.Value, StringComparer.Ordinal);
    }

    /// <summary>Returns the error for an unknown flag.</summary>
    /// <param name="flag">The flag as it was written, up to an equals sign.</param>
    /// <param name="substitute">The text to show for a flag that resembles no known flag, or null to quote it.</param>
    private static string DescribeUnknownFlag(string flag, string? substitute)
    {
        if (RedisServerFlags.TryGetValue(flag, out string? advice)) return $"{flag} is a flag of Redis; {advice}.";

        string name = SecretRedactor.RedactName(flag);
        return FlagHints.Find(name, CommandFlags) is { } nearest
            ? $"{name} is not a flag; did you mean {nearest}?"
            : $"{substitute ?? name} is not a flag; {HelpText.Hint}";
    }

    private static bool IsFlag(string argument) =>
        Normalize(argument.Split('=')[0]).StartsWith("--", StringComparison.Ordinal);

    private static string Normalize(string flag)
    {
        if (flag is "-h" or "-?") return Help;
        return GoFlags.Contains($"-{flag}") ? $"-{flag}" : flag;
    }
}
