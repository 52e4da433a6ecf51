namespace Pinyon.Messages;

/// <summary>
/// The routing and timing fields that every request between members carries in addition to its items.
/// </summary>
/// <param name="RingChecksum">
/// A hash of the member list that the sender used to choose the receiver. Zero in a ping, which concerns no key.
/// </param>
/// <param name="Clock">The sender's hybrid logical clock.</param>
/// <param name="IsRedirected">
/// Whether the request follows a redirect. The receiver grants no read lease on such a request.
/// </param>
/// <param name="NotAfter">
/// The write deadline: the receiver rejects the write if its hybrid logical clock is past this value. Zero for reads.
/// </param>
/// <param name="WaitMilliseconds">
/// How many milliseconds the receiver may wait for loads before it replies with the results that it has. This also
/// bounds the wait for memory for a large message. Zero for operations that wait for neither.
/// </param>
internal readonly record struct PeerHeader(
    ulong RingChecksum, ulong Clock, bool IsRedirected, ulong NotAfter, long WaitMilliseconds = 0)
{
    /// <summary>
    /// The receiver's position in the ordered list of members that can serve the items' slots. Zero addresses the
    /// receiver as the owner. One addresses it as the first fallback node, two as the second, and so on. The sender
    /// considers all members earlier in that list to be down.
    /// </summary>
    public int FallbackRank { get; init; }

    /// <summary>
    /// The number of loaders of the group that wait for this request, each for the next one. Protocol 4 ignores it.
    /// </summary>
    public ushort LoadDepth { get; init; }

    /// <summary>
    /// The name of the member that sent the request. Empty if the receiver does not need the name.
    /// </summary>
    public string Sender { get; init; } = "";

    /// <summary>
    /// Whether the <see cref="Sender"/> wants to store the results in its near cache, under its read lease.
    /// </summary>
    public bool UsesNearCache { get; init; }

    /// <summary>
    /// Whether the sender asks for a new read lease, or for a renewal of its current one. A read lease permits the
    /// sender to serve the receiver's keys from its local near cache for a short time.
    /// </summary>
    public bool RequestsLease { get; init; }

    /// <summary>Whether the value of the request's only item is a <see cref="SharedFrame"/>.</summary>
    public bool IsSharedFrame { get; init; }

    /// <summary>
    /// The W3C <c>traceparent</c> value that links the request to a distributed trace, or null if the request is not
    /// traced.
    /// </summary>
    public string? TraceParent { get; init; }
}
