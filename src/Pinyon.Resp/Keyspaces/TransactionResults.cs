using Pinyon.Messages;
using Pinyon.Transactions.Snapshots;

namespace Pinyon.Resp.Keyspaces;

/// <summary>Interprets the statuses of routed transactions.</summary>
internal static class TransactionResults
{
    /// <summary>
    /// Returns the memory to reserve for a transaction that was refused for lack of it. A margin allows for values that
    /// grow until the next attempt.
    /// </summary>
    /// <param name="group">The group of the transaction.</param>
    /// <param name="neededBytes">The bytes that the transaction would have copied.</param>
    /// <param name="allowedBytes">The bytes that the transaction was allowed to copy.</param>
    /// <exception cref="CacheException">The owner allows larger copies than this node does.</exception>
    public static int GetNeededBytes(CacheGroup group, long neededBytes, long allowedBytes)
    {
        int maxBytes = group.TransactionHost.MaxResultLength;
        if (neededBytes > maxBytes || allowedBytes >= maxBytes)
        {
            throw new CacheException(CacheFailure.TooLarge,
                $"{SnapshotProcedures.CopyLimit} {maxBytes} bytes of values.");
        }

        long bytes = Math.Max(neededBytes, allowedBytes);
        return (int)Math.Min(bytes + (bytes / 8), maxBytes);
    }

    /// <summary>Whether this node or an owner has refused to copy values because of their size.</summary>
    public static bool IsCopyLimit(CacheException failure) =>
        failure.Message.Contains(SnapshotProcedures.CopyLimit, StringComparison.Ordinal);

    /// <summary>Returns the result of a procedure.</summary>
    /// <exception cref="CacheException">The procedure did not run, or its result was lost.</exception>
    public static ReadOnlyMemory<byte> GetValue(in PeerResult result) => result.Status switch
    {
        PeerStatus.Executed => result.Value,
        PeerStatus.ResultTooLarge => throw new CacheException(
            CacheFailure.TooLarge, "The command was executed, but its reply is too large. Read fewer values at once."),
        PeerStatus.ProcedureFailed => throw new CacheException(
            CacheFailure.InvalidReply, $"The command failed at the key's owner: {result.ErrorMessage}"),
        _ => throw new CacheException(
            CacheFailure.InvalidReply, $"The key's owner answered the command with {result.Status}."),
    };
}
