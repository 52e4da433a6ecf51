using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Monitoring;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that read and set the <see cref="ConfigParameters"/> of this node.</summary>
internal static class ConfigCommands
{
    /// <summary>The maximum number of patterns in one CONFIG GET.</summary>
    public const int MaxPatterns = 256;

    /// <summary>The maximum length of a value in CONFIG SET, in bytes.</summary>
    public const int MaxValueBytes = 128;

    private const CommandFlags Administrative =
        CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;

    // Client libraries send CONFIG GET in their handshake, and no parameter is a secret. CONFIG SET checks the
    // permission of each parameter.
    public static Command[] Rows { get; } =
    [
        new SessionCommand("config|get", -3, Administrative, "Returns the parameters that match patterns.", Get)
        {
            Permissions = RespPermissions.None, IsNodeWide = false,
        },
        new SessionCommand("config|resetstat", 2, Administrative, "Resets the counters of INFO.", ResetStatistics),
        new AsyncSessionCommand("config|set", -4, Administrative, "Sets parameters. Most need admin (node).", SetAsync)
        {
            Permissions = RespPermissions.None, IsNodeWide = false,
        },
    ];

    private static void Get(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Count - 2 > MaxPatterns)
        {
            reply.WriteError($"ERR CONFIG GET can have at most {MaxPatterns} patterns");
            return;
        }

        List<Func<string, bool>> patterns = [];
        for (int i = 2; i < arguments.Count; i++)
        {
            patterns.Add(NamePatterns.Parse(arguments.Quote(i).ToLowerInvariant()));
        }

        ConfigParameter[] matches = [.. ConfigParameters.All.Where(IsRequested)];
        reply.WriteMapHeader(matches.Length);
        foreach (ConfigParameter parameter in matches) reply.WritePair(parameter.Name, parameter.Read(session));

        bool IsRequested(ConfigParameter each) => patterns.Exists(isMatch => isMatch(each.Name));
    }

    // Sets all parameters or none.
    private static async ValueTask SetAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        Dictionary<string, ConfigChange> changes = new(StringComparer.Ordinal);
        string? error = command.Count % 2 == 0 ? null : RespErrors.Syntax;
        for (int i = 2; error is null && i < command.Count; i += 2)
        {
            error = Prepare(session, command.Arguments, i, changes);
        }

        if (error is not null)
        {
            reply.WriteError(error);
            return;
        }

        foreach (ConfigChange change in changes.Values)
        {
            if (change.ApplyAsync is { } applyAsync) await applyAsync();
        }

        reply.WriteOk();
    }

    // Adds the change of the parameter whose name is at the index, or returns the error reply.
    private static string? Prepare(
        RespSession session, CommandArguments arguments, int index, Dictionary<string, ConfigChange> changes)
    {
        string name = arguments.Quote(index);
        ConfigParameter? parameter =
            ConfigParameters.All.FirstOrDefault(each => each.Name.Equals(name, StringComparison.OrdinalIgnoreCase));
        if (parameter is null) return $"ERR Unknown option or number of arguments for CONFIG SET - '{name}'";
        if (session.Grant?.AllowsNode(parameter.Permission) is not true)
        {
            return $"NOPERM this user has no permissions to set '{parameter.Name}'; its token needs "
                + $"'{parameter.Permission.ToString().ToLowerInvariant()}' for the whole node";
        }

        ConfigChange change = arguments[index + 1].Length > MaxValueBytes
            ? ConfigChange.Refuse($"argument must have at most {MaxValueBytes} bytes")
            : parameter.Prepare(session, arguments.GetString(index + 1));
        string? refusal = changes.TryAdd(parameter.Name, change) ? change.Refusal : "duplicate parameter";
        return refusal is null ? null : $"ERR CONFIG SET failed (possibly related to argument '{name}') - {refusal}";
    }

    private static void ResetStatistics(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.Server.Features.GetRequired<InfoCounters>().Reset();
        session.Server.Features.GetRequired<CommandMonitor>().ResetTotals();
        reply.WriteOk();
    }
}
