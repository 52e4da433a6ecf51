namespace Pinyon.Procedures;

/// <summary>
/// Ends a procedure whose <see cref="BufferedView"/> has exhausted its memory, or that needs a transaction for another
/// reason. The procedure has written nothing.
/// </summary>
internal sealed class WriteBufferFullException() : Exception("The procedure's writes do not fit in its buffer.")
{
    /// <summary>Returns the error for a transaction whose writes cannot be buffered either.</summary>
    public static CacheException CreateError() => new(
        CacheFailure.TooLarge,
        "The writes are too large for the memory of a key's owner. Nothing was written. Write less at a time.");
}
