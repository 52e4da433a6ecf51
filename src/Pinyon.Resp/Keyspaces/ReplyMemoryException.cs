namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Ends a procedure that has changed nothing, because a reply needs more memory than the client's node has reserved.
/// The node then reserves the memory and repeats the procedure.
/// </summary>
internal sealed class ReplyMemoryException() : Exception("The reply needs more memory than was reserved.");
