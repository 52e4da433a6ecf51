using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Keyspaces;

/// <summary>Converts the failures of cache operations to the error replies of the Redis protocol.</summary>
internal static class FailureErrors
{
    // Cluster-aware clients repeat a command that gets TRYAGAIN, so only a command that is safe to repeat may get it:
    // one that was not applied, a read, or a plain write.

    /// <summary>Returns the error's code and text.</summary>
    public static string ToError(CacheException exception) => exception.Failure switch
    {
        CacheFailure.WrongType => RespErrors.WrongType,
        CacheFailure.OutOfMemory => "OOM command not allowed when used memory > 'maxmemory'.",
        CacheFailure.OwnerUnreachable =>
            "TRYAGAIN The node that owns the key is unreachable, and no other node can run this command for it. "
                + "If this persists, check the connections between the nodes.",
        CacheFailure.OwnershipConflict =>
            "TRYAGAIN The nodes do not agree on who owns the key. Nothing was changed. If this persists, compare their "
                + "member lists.",
        CacheFailure.NotJoined => RespErrors.NotJoined,
        CacheFailure.Busy or CacheFailure.NotAppliedInTime or CacheFailure.UpdateRefused =>
            $"TRYAGAIN {exception.Message}",
        CacheFailure.TimedOut => $"ERR The command timed out. {exception.Message}",
        CacheFailure.OutcomeUnknown => $"ERR Read the key before you repeat the command. {exception.Message}",
        CacheFailure.LoadFailed => $"ERR The key could not be loaded from its origin: {exception.Message}",

        // The failure of an EXEC can carry the error reply of a script that was stopped.
        _ when exception.Message.StartsWith("ERR ", StringComparison.Ordinal) => exception.Message,
        _ => $"ERR {exception.Message}",
    };
}
