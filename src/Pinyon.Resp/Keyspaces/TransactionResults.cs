using System.Text;
using Pinyon.Messages;

namespace Pinyon.Resp.Keyspaces;

/// <summary>Interprets the statuses of routed transactions.</summary>
internal static class TransactionResults
{
    /// <summary>Returns the result of a procedure.</summary>
    /// <exception cref="CacheException">The procedure did not run, or its result was lost.</exception>
    public static ReadOnlyMemory<byte> GetValue(in PeerResult result) => result.Status switch
    {
        PeerStatus.Executed => result.Value,
        PeerStatus.ResultTooLarge => throw new CacheException(
            CacheFailure.TooLarge, "The command was executed, but its reply is too large to be sent between nodes."),
        PeerStatus.ProcedureFailed => throw new CacheException(
            CacheFailure.InvalidReply,
            $"The command failed at the key's owner: {Encoding.UTF8.GetString(result.Value.Span)}"),
        _ => throw new CacheException(
            CacheFailure.InvalidReply, $"The key's owner answered the command with {result.Status}."),
    };
}
