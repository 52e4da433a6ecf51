namespace Pinyon.Resp.Collections;

/// <summary>The failures that end a command on a collection before the command has changed the collection.</summary>
internal static class CollectionErrors
{
    public static CacheException WrongType() => new(CacheFailure.WrongType, "The key has a value of another type.");

    public static CacheException Malformed() =>
        new(CacheFailure.InvalidReply, "The key's value is not a valid collection. Delete the key.");

    public static CacheException Evicted() =>
        new(CacheFailure.Busy, "The key expired or was evicted while the command was reading it.");

    public static CacheException ReplacedDuringScan() =>
        new(CacheFailure.Busy, "The collection was replaced repeatedly during the scan. Scan with a larger COUNT.");

    public static CacheException TooLarge(int maxLength) => new(
        CacheFailure.TooLarge,
        $"A collection can have at most {maxLength} bytes. Divide it among several keys. "
            + "Above 256 MB of --memory, the limit is a quarter of it, up to 512 MB.");

    /// <summary>Throws if a union, intersection or difference, which is built on the heap, is too long.</summary>
    public static void ThrowIfResultTooLarge(long length, int maxLength)
    {
        if (length <= maxLength) return;
        throw new CacheException(CacheFailure.TooLarge, $"The resulting set can have at most {maxLength} bytes.");
    }

    public static CacheException TooLargeAtOnce(int maxLength) => new(
        CacheFailure.TooLarge,
        $"One command can create a collection of at most {maxLength} bytes. Add the items with several commands.");
}
