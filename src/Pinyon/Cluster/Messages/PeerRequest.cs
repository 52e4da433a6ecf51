namespace Pinyon.Messages;

/// <summary>A request to one member to run one operation on any number of keys of one group.</summary>
/// <param name="Operation">The operation to run on each item.</param>
/// <param name="Group">The name of the group that the keys belong to.</param>
/// <param name="Header">The sender's ring checksum and clock, and the request's time limits.</param>
/// <param name="Items">The keys and their values. Results are returned in the same order.</param>
internal sealed record PeerRequest(
    PeerOperation Operation,
    string Group,
    PeerHeader Header,
    PeerItem[] Items)
{
    /// <summary>The group name in a ping. The receiver ignores the name, but every request must have one.</summary>
    private const string PingGroup = "default";

    /// <summary>
    /// The maximum number of times that one write may be rejected with <see cref="PeerStatus.DeadlineExceeded"/> before
    /// the sender stops retrying. A rejection advances the sender's hybrid logical clock to the receiver's, so the
    /// retry gets a later deadline. One retry is therefore enough unless a system clock is being adjusted.
    /// </summary>
    public const int MaxDeadlineRejections = 4;

    /// <summary>The maximum number of items in a <see cref="PeerOperation.ReportReads"/> request.</summary>
    public const int MaxReportedReads = 512;

    /// <summary>
    /// How long the receiver may wait for free memory in the message budget when it builds a large reply. Set by the
    /// transport that received the request.
    /// </summary>
    public TimeSpan BudgetTimeout { get; set; }

    /// <summary>
    /// The name of the member on whose connection the request arrived, or null for a client or this node. Set by the
    /// transport that received the request.
    /// </summary>
    public string? SendingMember { get; set; }

    /// <summary>Whether the sender speaks the previous protocol. The receiving transport sets it.</summary>
    public bool IsFromPreviousRelease { get; set; }

    /// <summary>On the node that sends a <see cref="SharedFrame"/>: the frame's sender. Otherwise null.</summary>
    public IFrameSender? FrameSender { get; init; }

    /// <summary>
    /// Executes the items that start at a position of a <see cref="SharedFrame"/> as a request with its own reply. Set
    /// by the transport that received the frame.
    /// </summary>
    public Action<int, PeerRequest>? Detach { get; set; }

    /// <summary>
    /// Whether the sender's invalidation watermarks must precede this request, because the receiver is taking over
    /// slots or may have missed a clear.
    /// </summary>
    public bool NeedsWatermarks => Operation is PeerOperation.ExchangeSlotStatus
        && Items is [{ Detail: SlotStatusMessage { Status: var status } }]
        && (status.Transfer is not null || !status.Draining.IsEmpty);

    /// <summary>
    /// Returns a copy of a large write whose deadline does not count the time for which flow control has held back its
    /// sender. The deadline stays within the caller's timeout. See <see cref="PeerException.UploadTime"/>.
    /// </summary>
    public PeerRequest PostponeDeadline(TimeSpan flowControlDelay)
    {
        ulong latest = HybridClock.Add(Header.Clock, TimeSpan.FromMilliseconds(Header.WaitMilliseconds));
        ulong notAfter = Math.Min(HybridClock.Add(Header.NotAfter, flowControlDelay), latest);
        bool isPostponed = Operation.IsWrite() && notAfter > Header.NotAfter;
        return isPostponed ? this with { Header = Header with { NotAfter = notAfter } } : this;
    }

    /// <summary>Returns whether this request is a ping, as <see cref="CreatePing"/> describes it.</summary>
    public bool IsPing() => Operation is PeerOperation.RenewReadLease && !Header.RequestsLease;

    /// <summary>Creates a ping: a request to renew a read lease that asks for no lease.</summary>
    /// <param name="clock">The sender's hybrid logical clock.</param>
    public static PeerRequest CreatePing(ulong clock) => new(
        PeerOperation.RenewReadLease,
        PingGroup,
        new PeerHeader(RingChecksum: 0, clock, IsRedirected: false, NotAfter: 0),
        []);
}
