using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Resp.Keyspaces;

/// <summary>The error replies that several data commands share.</summary>
internal static class KeyspaceErrors
{
    public const string ValueTooLarge = "ERR string exceeds maximum allowed size (proto-max-bulk-len)";

    public const string CollectionTooLarge =
        "ERR The collection is too large for the node's memory. Divide it among several keys, or raise --memory.";

    public const string NoSuchKey = "ERR no such key";

    public const string OutOfMemory = "OOM command not allowed when used memory > 'maxmemory'.";

    public static readonly string KeyTooLong = $"ERR a key can have at most {CacheKey.MaxLength} bytes";

    public static string TooManyKeys(int maxKeys) =>
        $"ERR a command can have at most {maxKeys} keys. Split it into several commands.";

    public static string InvalidExpireTime(string commandName) => $"ERR invalid expire time in '{commandName}' command";

    /// <summary>Returns the error for a write that the store refused, or null if the value was stored.</summary>
    public static string? ForStatus(WriteStatus status, EntryType type) => status switch
    {
        WriteStatus.Stored => null,
        WriteStatus.OutOfMemory => OutOfMemory,
        _ => type is EntryType.String ? ValueTooLarge : CollectionTooLarge,
    };
}
