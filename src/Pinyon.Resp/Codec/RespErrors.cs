namespace Pinyon.Resp.Codec;

/// <summary>The error replies that several command families share. Clients match on these texts.</summary>
internal static class RespErrors
{
    public const string ScriptsOff = "ERR Scripts are turned off on this node by its setting --scripts";
    public const string NotJoined =
        "LOADING This node has not joined its cluster yet, or is cut off from most of it. Nothing was applied. Use "
        + "another node, or retry when enough members are reachable. This node's log has the details.";

    public const string Syntax = "ERR syntax error";
    public const string NotInteger = "ERR value is not an integer or out of range";
    public const string WrongType = "WRONGTYPE Operation against a key holding the wrong kind of value";

    public static string WrongArity(string commandName) => $"ERR wrong number of arguments for '{commandName}' command";

    public static string SubcommandSyntax(string command, string subcommand) =>
        $"ERR unknown subcommand or wrong number of arguments for '{subcommand}'. Try {command} HELP.";
}
