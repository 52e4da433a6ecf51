namespace Pinyon.Resp.Keyspaces;

/// <summary>Limits the total length of the values that one procedure copies.</summary>
internal static class CopyLimit
{
    /// <summary>
    /// Returns the memory to reserve for a procedure that was refused for lack of it. A margin allows for values that
    /// grow until the next attempt.
    /// </summary>
    /// <param name="group">The group of the procedure.</param>
    /// <param name="neededBytes">The bytes that the procedure would have copied.</param>
    /// <param name="allowedBytes">The bytes that the procedure was allowed to copy.</param>
    /// <exception cref="CacheException">The owner allows larger copies than this node does.</exception>
    public static int GetNeededBytes(CacheGroup group, long neededBytes, long allowedBytes)
    {
        int maxBytes = group.Api.MaxResultLength;
        if (neededBytes > maxBytes || allowedBytes >= maxBytes) throw CreateError(group);

        long bytes = Math.Max(neededBytes, allowedBytes);
        return (int)Math.Min(bytes + (bytes / 8), maxBytes);
    }

    /// <summary>Returns the error for values that this node or their owner refuses to copy.</summary>
    public static CacheException CreateError(CacheGroup group) => new(
        CacheFailure.TooLarge,
        $"The values are too large for one command to copy. The limit is {group.Api.MaxResultLength} "
            + "bytes, or less if their owner has less memory. Use fewer or smaller values.");
}
