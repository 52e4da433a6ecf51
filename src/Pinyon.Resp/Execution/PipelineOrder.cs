using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>Decides which commands of a pipeline may overtake commands on other keys in a sharded database.</summary>
/// <remarks>
/// <para>
/// Clients take a lock with a conditional write and release it with a delete or a script, in the same pipelines as the
/// commands that the lock protects. Later commands therefore wait for a conditional write, and a delete or a script
/// waits for all earlier commands. A series of equal commands is a bulk operation, and still shares its round trips.
/// </para>
/// <para>
/// Releasing a lock late is harmless, so plain commands overtake deletes and scripts. A pipeline that alternates
/// between them thus runs its plain commands first, and its series afterwards.
/// </para>
/// </remarks>
internal struct PipelineOrder
{
    /// <summary>The only kind of command that may join the pipeline, or null if any may.</summary>
    private (object Series, Condition Condition)? _fence;

    /// <summary>The series of all commands so far, or null.</summary>
    private object? _commonSeries;

    private bool _hasCommands;

    private enum Condition
    {
        None,
        IfAbsent,
        IfPresent,
    }

    /// <summary>Returns the <see cref="ForwardedCommand.Series"/> of a data command.</summary>
    public static object? GetSeries(DataCommand command, in CommandArguments arguments)
    {
        if (!command.Has(CommandFlags.Write) || command.Route is DataRoute.Set) return null;
        bool isDelete = command.Name is "del" or "unlink" or "getdel" or "hdel" or "srem" or "zrem" or "lrem"
            || (command.Name is "expire" or "pexpire" && arguments[2] is [(byte)'0' or (byte)'-', ..]);
        return isDelete ? command : null;
    }

    /// <summary>Returns whether a data command may be sent before the pipeline's commands have completed.</summary>
    public readonly bool MayJoin(DataCommand command, in CommandArguments arguments) =>
        _fence is not { } fence || fence == (command, GetCondition(command, arguments));

    /// <summary>Returns the same for a script or a transaction.</summary>
    public readonly bool MayJoin(ForwardedCommand command) => _fence is not { } fence || fence.Series == command.Series;

    /// <summary>Returns whether a data command that may join may also take effect before all earlier ones.</summary>
    public readonly bool MayOvertake(DataCommand command, in CommandArguments arguments) =>
        GetSeries(command, arguments) is not { } series || series == _commonSeries;

    public void Add(ForwardedCommand command, in CommandArguments arguments)
    {
        object? series = command.Series;
        _commonSeries = !_hasCommands || series == _commonSeries ? series : null;
        _hasCommands = true;
        Condition condition = GetCondition(command.Row, arguments);
        if (condition is not Condition.None) _fence = (command.Row, condition);
        else if (!command.CanBeOvertaken) _fence = (series!, Condition.None);
    }

    private static Condition GetCondition(Command command, in CommandArguments arguments)
    {
        if (!command.Has(CommandFlags.Write)) return Condition.None;
        if (command.Name is "setnx" or "msetnx" or "hsetnx" or "renamenx") return Condition.IfAbsent;
        (int first, int end) = command.Name switch
        {
            "set" or "pinyon.set" or "expire" or "pexpire" or "expireat" or "pexpireat" => (3, arguments.Count),
            "hexpire" or "hpexpire" or "hexpireat" or "hpexpireat" => (3, 4),
            "zadd" => (2, Math.Min(arguments.Count - 2, 6)),
            _ => (0, 0),
        };
        for (int i = first; i < end; i++)
        {
            if (arguments.Is(i, "NX"u8)) return Condition.IfAbsent;
            if (arguments.Is(i, "XX"u8)) return Condition.IfPresent;
        }

        return Condition.None;
    }
}
