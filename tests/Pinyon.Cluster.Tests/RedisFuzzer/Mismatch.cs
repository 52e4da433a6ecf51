using Pinyon.Resp.Tests.Harness;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Two replies that should have been the same.</summary>
/// <param name="Command">The command that the servers have answered.</param>
/// <param name="Expected">The reply of Redis.</param>
/// <param name="Actual">The reply of Pinyon.</param>
internal sealed record Mismatch(FuzzCommand Command, RespReply Expected, RespReply Actual)
{
    /// <summary>A text that is the same for mismatches that probably have the same cause.</summary>
    public string Kind => $"{Command.Name} {GetKind(Expected)} {GetKind(Actual)}";

    public override string ToString() =>
        $"{Command}\n  Redis:  {FuzzCommand.Quote(ReplyComparer.Encode(Expected))}"
        + $"\n  Pinyon: {FuzzCommand.Quote(ReplyComparer.Encode(Actual))}";

    private static string GetKind(RespReply reply) => reply switch
    {
        { IsNull: true } => reply.Raw,
        { IsError: true } => reply.Text.Split('\'')[0],
        _ => $"{reply.Type}",
    };
}
