namespace Pinyon.Transactions;

/// <summary>
/// Ends one attempt of a transaction. Only the code that starts the attempts may catch it.
/// </summary>
/// <param name="failure">The failure of a call, or null if the attempt has merely lost a conflict.</param>
internal sealed class TransactionAbortedException(CacheException? failure = null)
    : Exception("The transaction has lost its locks.", failure)
{
    public CacheException? Failure => InnerException as CacheException;

    /// <summary>Whether another attempt would fail in the same way.</summary>
    public bool IsFinal { get; init; }
}
