using System.Runtime.CompilerServices;
using System.Text;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>All commands that a server supports. Looking one up ignores case and allocates nothing.</summary>
internal sealed class CommandTable
{
    private const char Separator = '|';
    private const int LowerCaseBit = 0x20;
    private const int BucketCount = 256;
    private const int MaxQuotedLength = 128;

    private readonly Command[][] _buckets = new Command[BucketCount][];

    /// <summary>Creates the table. It adds a container row, and its HELP, for each group of subcommands.</summary>
    /// <exception cref="ArgumentException">Two rows have the same name.</exception>
    public CommandTable(params IEnumerable<(string Family, IEnumerable<Command> Rows)> families)
    {
        Dictionary<string, Command> rows = new(StringComparer.Ordinal);
        foreach ((string family, IEnumerable<Command> familyRows) in families)
        {
            foreach (Command row in familyRows)
            {
                row.Family = family;
                rows.Add(row.Name, row);
            }
        }

        var containers = rows.Values.Where(IsSubcommand).ToLookup(row => row.Name.Split(Separator)[0]);
        foreach (IGrouping<string, Command> container in containers) AddContainer(rows, container.Key, [.. container]);

        All = [.. rows.Values.OrderBy(row => row.Name, StringComparer.Ordinal)];
        Commands = [.. All.Where(row => !IsSubcommand(row))];
        for (int i = 0; i < All.Count; i++) All[i].Index = i;
        ILookup<int, Command> buckets = Commands.ToLookup(row => GetBucket(Encoding.ASCII.GetBytes(row.Name)));
        for (int i = 0; i < BucketCount; i++) _buckets[i] = [.. buckets[i]];
    }

    /// <summary>The commands without their subcommands, ordered by name.</summary>
    public IReadOnlyList<Command> Commands { get; }

    /// <summary>The commands and their subcommands, ordered by name.</summary>
    public IReadOnlyList<Command> All { get; }

    /// <summary>Returns the command or subcommand (<c>client|id</c>) with a name, or null.</summary>
    public Command? Find(ReadOnlySpan<byte> name)
    {
        int separator = name.IndexOf((byte)Separator);
        if (separator < 0) return FindCommand(name);
        return FindCommand(name[..separator]) is { } parent ? FindSubcommand(parent, name[(separator + 1)..]) : null;
    }

    /// <summary>Returns the row for a client's command, and checks the number of its arguments.</summary>
    /// <param name="arguments">The command, with at least its name.</param>
    /// <param name="error">The error reply if the result is null; otherwise null.</param>
    public Command? Resolve(in CommandArguments arguments, out string? error)
    {
        Command? command = FindCommand(arguments[0]);
        if (command is null)
        {
            error = DescribeUnknownCommand(arguments);
            return null;
        }

        if (arguments.Count > 1 && command.Subcommands.Count > 0)
        {
            Command container = command;
            command = FindSubcommand(container, arguments[1]);
            if (command is null)
            {
                error = DescribeUnknownSubcommand(container, arguments.Quote(1));
                return null;
            }
        }

        error = command.Accepts(arguments.Count) ? null : RespErrors.WrongArity(command.Name);
        return error is null ? command : null;
    }

    private static bool IsSubcommand(Command row) => row.Name.Contains(Separator);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int GetBucket(ReadOnlySpan<byte> name)
    {
        int hash = (name.Length * 61) + ((name[0] | LowerCaseBit) * 7) + (name[name.Length / 3] | LowerCaseBit);
        return hash & (BucketCount - 1);
    }

    private static void AddContainer(Dictionary<string, Command> rows, string name, List<Command> subcommands)
    {
        string family = subcommands[0].Family;
        var help = new SessionCommand(
            $"{name}|help", 2, CommandFlags.Loading | CommandFlags.Stale, "Lists the subcommands.",
            (_, _, reply) => WriteHelp(rows[name], reply));
        help.Family = family;
        if (rows.TryAdd(help.Name, help)) subcommands.Add(help);

        // The arity keeps this handler from running: with a second argument, a subcommand is selected.
        var container = new SessionCommand(name, -2, CommandFlags.None, "A container for subcommands.", help.Handler);
        container.Family = family;
        rows.TryAdd(name, container);
        rows[name].Subcommands = subcommands;
    }

    private static void WriteHelp(Command container, RespWriter reply)
    {
        string name = container.Name.ToUpperInvariant();
        reply.WriteArrayHeader(1 + (2 * container.Subcommands.Count));
        reply.WriteSimpleString($"{name} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
        foreach (Command subcommand in container.Subcommands)
        {
            reply.WriteSimpleString(subcommand.Name[(name.Length + 1)..].ToUpperInvariant());
            reply.WriteSimpleString($"    {subcommand.Summary}");
        }
    }

    private static Command? FindSubcommand(Command container, ReadOnlySpan<byte> name)
    {
        for (int i = 0; i < container.Subcommands.Count; i++)
        {
            Command subcommand = container.Subcommands[i];
            if (Ascii.EqualsIgnoreCase(name, subcommand.Name.AsSpan(container.Name.Length + 1))) return subcommand;
        }

        return null;
    }

    // The error for an unsupported command also starts with "unknown command", because clients that probe for a
    // feature look for those words.
    private static string DescribeUnknownCommand(in CommandArguments arguments)
    {
        string name = arguments.Quote(0);
        if (RedisCommandNames.Contains(name) && !name.Contains(Separator))
        {
            return $"ERR unknown command '{name}': Pinyon does not support this Redis command";
        }

        var quoted = new StringBuilder();
        for (int i = 1; i < arguments.Count && quoted.Length < MaxQuotedLength; i++)
        {
            string argument = arguments.Quote(i);
            int length = Math.Min(argument.Length, MaxQuotedLength - quoted.Length);
            quoted.Append('\'').Append(argument, 0, length).Append("' ");
        }

        return $"ERR unknown command '{name}', with args beginning with: {quoted}";
    }

    private static string DescribeUnknownSubcommand(Command container, string name)
    {
        bool isRedisCommand = RedisCommandNames.Contains($"{container.Name}|{name}");
        string reason = isRedisCommand ? ": Pinyon does not support this Redis command" : "";
        return $"ERR unknown subcommand '{name}'{reason}. Try {container.Name.ToUpperInvariant()} HELP.";
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private Command? FindCommand(ReadOnlySpan<byte> name)
    {
        if (name.IsEmpty) return null;
        foreach (Command command in _buckets[GetBucket(name)])
        {
            if (IsSameName(name, command.Name)) return command;
        }

        return null;
    }

    // Names are too short for the vectors of Ascii.EqualsIgnoreCase.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool IsSameName(ReadOnlySpan<byte> name, string lowerCase)
    {
        if (name.Length != lowerCase.Length) return false;
        for (int i = 0; i < name.Length; i++)
        {
            int letter = char.IsAsciiLetterUpper((char)name[i]) ? name[i] | LowerCaseBit : name[i];
            if (letter != lowerCase[i]) return false;
        }

        return true;
    }
}
