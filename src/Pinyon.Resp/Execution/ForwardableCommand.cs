using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Execution;

/// <summary>A command that normally runs alone, but of which simple calls can join a <see cref="Pipeline"/>.</summary>
internal sealed class ForwardableCommand(
    string name, int arity, CommandFlags flags, string summary, AsyncSessionHandler handler)
    : AsyncSessionCommand(name, arity, flags, summary, handler)
{
    /// <summary>Returns a call in the form for a pipeline, or null if it must run alone. Changes nothing.</summary>
    public required Func<RespSession, Command, CommandArguments, ForwardedCommand?> Forward { get; init; }
}
