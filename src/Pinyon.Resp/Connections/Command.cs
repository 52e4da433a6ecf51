using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// One row of the <see cref="CommandTable"/>, which drives dispatch, COMMAND and the documentation. A derived class
/// adds the handler.
/// </summary>
/// <param name="name">The name in lower case. A subcommand has the form <c>client|setname</c>.</param>
/// <param name="arity">The number of arguments including the name, or the negated minimum if more may follow.</param>
/// <param name="flags">The command's properties.</param>
/// <param name="summary">One sentence that describes the command.</param>
internal abstract class Command(string name, int arity, CommandFlags flags, string summary)
{
    public string Name => name;

    public int Arity => arity;

    public CommandFlags Flags { get; } = flags;

    public string Summary => summary;

    public KeyPositions Keys { get; init; }

    /// <summary>The permissions that a client's token needs. By default they follow from the flags.</summary>
    public RespPermissions Permissions { get; init; } = GetDefaultPermissions(flags);

    /// <summary>Whether <see cref="Permissions"/> are needed for the whole node, not just the selected group.</summary>
    public bool IsNodeWide { get; init; } = flags.HasFlag(CommandFlags.Admin);

    /// <summary>The command's family, such as <c>string</c>. The table sets it.</summary>
    public string Family { get; set; } = "";

    /// <summary>The command's position in <see cref="CommandTable.All"/>. The table sets it.</summary>
    public int Index { get; set; }

    /// <summary>The rows that the second argument selects. The table sets them.</summary>
    public List<Command> Subcommands { get; set; } = [];

    /// <summary>Returns true if the command has any of the given flags.</summary>
    public bool Has(CommandFlags flag) => (Flags & flag) != CommandFlags.None;

    /// <summary>Returns true if a number of arguments, which includes the name, fits <see cref="Arity"/>.</summary>
    public bool Accepts(int argumentCount) => arity < 0 ? argumentCount >= -arity : argumentCount == arity;

    /// <summary>Returns the permissions for one call, which an option such as SET's GET can extend.</summary>
    public virtual RespPermissions GetPermissions(in CommandArguments arguments) => Permissions;

    public override string ToString() => name;

    private static RespPermissions GetDefaultPermissions(CommandFlags commandFlags)
    {
        if (commandFlags.HasFlag(CommandFlags.Admin)) return RespPermissions.Admin;
        if (commandFlags.HasFlag(CommandFlags.Write)) return RespPermissions.Write;
        return commandFlags.HasFlag(CommandFlags.ReadOnly) ? RespPermissions.Read : RespPermissions.None;
    }
}
