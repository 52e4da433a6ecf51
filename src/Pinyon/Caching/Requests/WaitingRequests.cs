namespace Pinyon.Requests;

/// <summary>
/// Selects the requests of a group that wait while the node cannot reach its cluster. The callers of the other
/// requests have a fallback, such as a factory, and get their error at once.
/// </summary>
internal enum WaitingRequests
{
    All,
    Writes,
    None,
}
