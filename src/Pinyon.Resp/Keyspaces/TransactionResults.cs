using Pinyon.Messages;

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
        if (neededBytes > maxBytes || allowedBytes >= maxBytes) throw CreateCopyLimitError(group);

        long bytes = Math.Max(neededBytes, allowedBytes);
        return (int)Math.Min(bytes + (bytes / 8), maxBytes);
    }

    /// <summary>Returns the error for values that this node or their owner refuses to copy.</summary>
    public static CacheException CreateCopyLimitError(CacheGroup group) => new(
        CacheFailure.TooLarge,
        $"The values are too large for one command to copy. The limit is {group.TransactionHost.MaxResultLength} "
            + "bytes, or less if their owner has less memory. Use fewer or smaller values.");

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
