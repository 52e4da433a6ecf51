namespace Pinyon.Messages;

/// <summary>
/// The routing and timing fields that every request between members carries in addition to its items.
/// </summary>
/// <param name="RingChecksum">
/// The ring checksum of the slot table that the sender used to choose the receiver. Zero in a ping, which concerns no
/// key.
/// </param>
/// <param name="Clock">The sender's hybrid logical clock.</param>
/// <param name="IsFinal">
/// Whether the receiver must serve the request without redirecting, even if its own slot table names another owner. The
/// receiver grants no lease on such a request, and a fallback node does not check the members that precede it. For
/// <see cref="PeerOperation.Replicate"/> the flag is stricter instead: the receiver must currently own or be importing
/// the slot.
/// </param>
/// <param name="NotAfter">
/// The write deadline: the hybrid clock value after which the write must not be applied. Zero for reads.
/// </param>
/// <param name="WaitMilliseconds">
/// How many milliseconds the receiver may wait for loads before it replies with the results that it has. Zero for
/// operations that do not wait for loads.
/// </param>
internal readonly record struct PeerHeader(
    ulong RingChecksum, ulong Clock, bool IsFinal, ulong NotAfter, long WaitMilliseconds = 0)
{
    /// <summary>
    /// The receiver's rank in the preference list of the items' slots. Zero means that the receiver is addressed as the
    /// owner. One means the first fallback node, and so on: the sender considers all members of lower rank to be down.
    /// </summary>
    public int FallbackRank { get; init; }

    /// <summary>
    /// The sender's name if the sender wants to store the results in its near cache; otherwise empty.
    /// </summary>
    public string LeaseHolder { get; init; } = "";

    /// <summary>
    /// Whether the sender requests a new read lease, or a renewal of its current one, for its near cache.
    /// </summary>
    public bool RequestsLease { get; init; }

    /// <summary>
    /// The W3C <c>traceparent</c> value that links the request to a distributed trace, or null if the request is not
    /// traced.
    /// </summary>
    public string? TraceParent { get; init; }
}
