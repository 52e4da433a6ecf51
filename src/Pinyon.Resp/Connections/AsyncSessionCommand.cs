namespace Pinyon.Resp.Connections;

/// <summary>A command without keys that may have to wait, such as one that asks every member.</summary>
internal sealed class AsyncSessionCommand(
    string name, int arity, CommandFlags flags, string summary, AsyncSessionHandler handler)
    : Command(name, arity, flags, summary)
{
    public AsyncSessionHandler Handler => handler;
}
