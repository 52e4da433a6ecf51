namespace Pinyon.Server.Api;

/// <summary>
/// Ends a client's request with an <see cref="ApiError"/>. Unlike the message of a <see cref="CacheException"/>, the
/// message of this exception is meant for the client.
/// </summary>
/// <param name="error">The kind of error.</param>
/// <param name="detail">The explanation for the client, or null for the error's general message.</param>
/// <param name="cause">The cache failure that caused the error. It is logged, but not sent to the client.</param>
internal sealed class ApiException(ApiError error, string? detail = null, CacheException? cause = null)
    : Exception(detail ?? error.Message, cause)
{
    /// <summary>The explanation for a large value whose transfer from its owner broke off.</summary>
    public const string IncompleteValueMessage = "The value's owner did not send all of it.";

    /// <summary>The explanation for a request that failed because the node's heap is full.</summary>
    public const string OutOfMemoryMessage = "The node has no memory for the request; send it again.";

    public ApiError Error => error;

    /// <summary>Creates the exception for a malformed argument.</summary>
    public static ApiException Invalid(string detail) => new(ApiError.InvalidArgument, detail);
}
