namespace Pinyon.Requests;

/// <summary>The subset of a request's items that is sent to one target in a single call.</summary>
/// <param name="Target">The destination of the batch.</param>
/// <param name="Indexes">The indexes of the batch's items in the original request.</param>
internal sealed record Batch(RequestTarget Target, List<int> Indexes);
