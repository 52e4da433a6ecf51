namespace Pinyon;

/// <summary>
/// The exception that is thrown when a cache operation fails. <see cref="Failure"/> gives the reason. The node remains
/// usable, and other keys are not affected.
/// </summary>
public sealed class CacheException : Exception
{
    /// <summary>Creates an exception for a failed cache operation.</summary>
    /// <param name="failure">The reason for the failure.</param>
    /// <param name="message">A description of the failure.</param>
    /// <param name="innerException">The underlying exception, such as a transport error, or null.</param>
    public CacheException(CacheFailure failure, string message, Exception? innerException = null)
        : base(message, innerException) =>
        Failure = failure;

    /// <summary>The reason why the operation failed.</summary>
    public CacheFailure Failure { get; }

    /// <summary>Returns an exception to throw instead of this one, which several results may share.</summary>
    internal CacheException Wrap() => new(Failure, Message, this);
}
