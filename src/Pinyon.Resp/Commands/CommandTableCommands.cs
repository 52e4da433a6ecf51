using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>COMMAND and its subcommands, which describe the rows of the <see cref="CommandTable"/>.</summary>
internal static class CommandTableCommands
{
    private const CommandFlags Query = CommandFlags.Loading | CommandFlags.Stale;

    private static readonly (CommandFlags Flag, string Name)[] FlagNames =
    [
        (CommandFlags.Write, "write"), (CommandFlags.ReadOnly, "readonly"), (CommandFlags.DenyOom, "denyoom"),
        (CommandFlags.Admin, "admin"), (CommandFlags.PubSub, "pubsub"), (CommandFlags.NoScript, "noscript"),
        (CommandFlags.Loading, "loading"), (CommandFlags.Stale, "stale"), (CommandFlags.Fast, "fast"),
        (CommandFlags.NoAuth, "no_auth"), (CommandFlags.NoMulti, "no_multi"),
    ];

    /// <summary>The ACL categories of Redis, and the commands that belong to each.</summary>
    private static readonly (string Name, Func<Command, bool> Includes)[] Categories =
    [
        ("keyspace", command => command.Family is "generic"),
        ("read", command => command.Has(CommandFlags.ReadOnly)),
        ("write", command => command.Has(CommandFlags.Write)),
        ("set", command => command.Family is "set"),
        ("sortedset", command => command.Family is "sorted-set"),
        ("list", command => command.Family is "list"),
        ("hash", command => command.Family is "hash"),
        ("string", command => command.Family is "string"),
        ("pubsub", command => command.Has(CommandFlags.PubSub)),
        ("admin", command => command.Has(CommandFlags.Admin)),
        ("fast", command => command.Has(CommandFlags.Fast)),
        ("slow", command => !command.Has(CommandFlags.Fast)),
        ("dangerous", command => command.Has(CommandFlags.Admin)),
        ("connection", command => command.Family is "connection"),
        ("transaction", command => command.Family is "transactions"),
        ("scripting", command => command.Family is "scripting"),
    ];

    public static Command[] Rows { get; } =
    [
        new SessionCommand("command", -1, Query, "Describes all commands.", Describe),
        new SessionCommand("command|count", 2, Query, "Counts the commands.", Count),
        new SessionCommand("command|docs", -2, Query, "Returns the summaries of commands.", Document),
        new SessionCommand("command|getkeys", -4, Query, "Returns the keys of a command.", GetKeys),
        new SessionCommand("command|info", -2, Query, "Describes the given commands.", Describe),
        new SessionCommand("command|list", -2, Query, "Returns the names of the commands.", ListNames),
    ];

    private static void Count(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteInteger(session.Server.Commands.Commands.Count);

    private static void Describe(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        IReadOnlyList<Command?> commands = FindNamed(session.Server.Commands, arguments);
        reply.WriteArrayHeader(commands.Count);
        foreach (Command? command in commands)
        {
            if (command is null) reply.WriteNull();
            else WriteDescription(command, reply);
        }
    }

    private static void Document(RespSession session, CommandArguments arguments, RespWriter reply) =>
        WriteDocuments([.. FindNamed(session.Server.Commands, arguments).OfType<Command>().Distinct()], reply);

    // Returns the commands that follow the subcommand, with null for an unknown name, or all if none follows.
    private static IReadOnlyList<Command?> FindNamed(CommandTable table, CommandArguments arguments)
    {
        if (arguments.Count <= 2) return table.Commands;
        List<Command?> commands = [];
        for (int i = 2; i < arguments.Count; i++) commands.Add(table.Find(arguments[i]));
        return commands;
    }

    private static void WriteDescription(Command command, RespWriter reply)
    {
        reply.WriteArrayHeader(10);
        reply.WriteBulkString(command.Name);
        reply.WriteInteger(command.Arity);
        string[] flags = [.. FlagNames.Where(each => command.Has(each.Flag)).Select(each => each.Name)];
        WriteSet(command.Keys.CountIndex > 0 ? [.. flags, "movablekeys"] : flags, reply);
        reply.WriteInteger(command.Keys.First);
        reply.WriteInteger(command.Keys.Last);
        reply.WriteInteger(command.Keys.Step);
        WriteSet([.. Categories.Where(each => each.Includes(command)).Select(each => $"@{each.Name}")], reply);

        reply.WriteSetHeader(0); // the tips for cluster-aware clients
        WriteKeySpecifications(command, reply);
        reply.WriteArrayHeader(command.Subcommands.Count);
        foreach (Command subcommand in command.Subcommands) WriteDescription(subcommand, reply);
    }

    private static void WriteKeySpecifications(Command command, RespWriter reply)
    {
        KeyPositions keys = command.Keys;
        reply.WriteSetHeader(Math.Sign(keys.First) + Math.Sign(keys.CountIndex));
        if (keys.First > 0)
        {
            BeginSpecification(keys.First, "range");
            reply.WritePair("lastkey", keys.Last < 0 ? keys.Last : keys.Last - keys.First);
            reply.WritePair("keystep", keys.Step);
            reply.WritePair("limit", 0);
        }

        if (keys.CountIndex > 0)
        {
            BeginSpecification(keys.CountIndex, "keynum");
            reply.WritePair("keynumidx", 0);
            reply.WritePair("firstkey", 1);
            reply.WritePair("keystep", 1);
        }

        void BeginSpecification(int index, string type)
        {
            reply.WriteMapHeader(3);
            reply.WriteBulkString("flags"u8);
            WriteSet([command.Has(CommandFlags.ReadOnly) ? "RO" : "RW"], reply);
            BeginStep("begin_search", "index", fieldCount: 1);
            reply.WritePair("index", index);
            BeginStep("find_keys", type, fieldCount: 3);
        }

        void BeginStep(string name, string type, int fieldCount)
        {
            reply.WriteBulkString(name);
            reply.WriteMapHeader(2);
            reply.WritePair("type", type);
            reply.WriteBulkString("spec"u8);
            reply.WriteMapHeader(fieldCount);
        }
    }

    private static void WriteSet(string[] names, RespWriter reply)
    {
        reply.WriteSetHeader(names.Length);
        foreach (string name in names) reply.WriteSimpleString(name);
    }

    private static void WriteDocuments(List<Command> commands, RespWriter reply)
    {
        reply.WriteMapHeader(commands.Count);
        foreach (Command command in commands)
        {
            bool hasSubcommands = command.Subcommands.Count > 0;
            reply.WriteBulkString(command.Name);
            reply.WriteMapHeader(hasSubcommands ? 3 : 2);
            reply.WritePair("summary", command.Summary);
            reply.WritePair("group", command.Family);
            if (!hasSubcommands) continue;
            reply.WriteBulkString("subcommands"u8);
            WriteDocuments(command.Subcommands, reply);
        }
    }

    private static void ListNames(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (ParseFilter(arguments) is not { } filter)
        {
            reply.WriteError(RespErrors.Syntax);
            return;
        }

        Command[] commands = [.. session.Server.Commands.All.Where(filter)];
        reply.WriteArrayHeader(commands.Length);
        foreach (Command command in commands) reply.WriteBulkString(command.Name);
    }

    private static Func<Command, bool>? ParseFilter(CommandArguments arguments)
    {
        if (arguments.Count == 2) return _ => true;
        if (arguments.Count != 5 || !arguments.Is(2, "FILTERBY"u8)) return null;
        if (arguments.Is(3, "MODULE"u8)) return _ => false;

        string value = arguments.Quote(4).ToLowerInvariant();
        Func<string, bool> isMatch = NamePatterns.Parse(value);
        if (arguments.Is(3, "PATTERN"u8)) return command => isMatch(command.Name);
        if (!arguments.Is(3, "ACLCAT"u8)) return null;
        return command => Array.Exists(Categories, each => each.Name == value && each.Includes(command));
    }

    private static void GetKeys(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        const int NameIndex = 2;
        int count = arguments.Count - NameIndex;
        CommandTable table = session.Server.Commands;
        Command? command = table.Find(arguments[NameIndex]);
        if (command is { Subcommands.Count: > 0 })
        {
            command = table.Find(Encoding.UTF8.GetBytes($"{command.Name}|{arguments.Quote(NameIndex + 1)}"));
        }

        if (command is null)
        {
            reply.WriteError("ERR Invalid command specified");
        }
        else if (command.Keys == KeyPositions.None)
        {
            reply.WriteError("ERR The command has no key arguments");
        }
        else if (!command.Accepts(count))
        {
            reply.WriteError("ERR Invalid number of arguments specified for command");
        }
        else
        {
            WriteKeys(command, arguments.Skip(NameIndex), reply);
        }
    }

    private static void WriteKeys(Command command, CommandArguments call, RespWriter reply)
    {
        KeyPositions keys = command.Keys;
        int count = keys.Count(call);
        int rangeCount = (keys with { CountIndex = 0 }).Count(call);

        // Only a script is valid without any counted key.
        if (keys.CountIndex > 0 && count == rangeCount && command.Family is not "scripting")
        {
            reply.WriteError("ERR Invalid arguments specified for command");
            return;
        }

        reply.WriteArrayHeader(count);
        for (int i = 0; i < count; i++) reply.WriteBulkString(keys.GetKey(call, i));
    }
}
