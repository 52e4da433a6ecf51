using Pinyon.Messages;

namespace Pinyon.Loading;

/// <summary>One caller's request for one key, which waits for loads until it gets an outcome that it may use.</summary>
internal sealed class FlightWaiter(CacheKey key, bool isPrivate, Predicate<CacheKey> isServed)
{
    private bool _hasJoined;
    private bool _mayFollowRemoval;

    public CacheKey Key => key;

    /// <summary>Whether the caller knows that the key's results are private, and needs its own load.</summary>
    public bool IsPrivate => isPrivate;

    /// <summary>Whether this node still serves the key to the caller.</summary>
    public bool IsServed => isServed(key);

    /// <inheritdoc cref="PeerReadOptions.Nesting"/>
    public LoadNesting Nesting { get; init; }

    /// <inheritdoc cref="PeerHeader.LoadDepth"/>
    public ushort Depth { get; init; }

    /// <summary>Whether the caller is a loader that must ask again with its own permit.</summary>
    public bool NeedsLoan => Nesting is LoadNesting.NeedsFreePermit && Outcome is BusyLoad;

    /// <summary>The monotonic time until which the caller's load may wait for a permit.</summary>
    public TimeSpan QueueDeadline { get; set; }

    /// <summary>
    /// Whether the key has waited for earlier keys of its batch. Its load is then not overdue when the request ends.
    /// </summary>
    public bool HasBegunLate { get; set; }

    /// <summary>The ticket of the earlier wait that the caller wants to continue, or zero.</summary>
    public ulong PresentedTicket { get; init; }

    /// <summary>The ticket with which the caller can continue this wait, or zero unless it was suspended.</summary>
    public ulong IssuedTicket { get; set; }

    /// <summary>Whether <see cref="Flight"/> comes from an earlier request, and is not awaited yet.</summary>
    public bool IsResuming { get; set; }

    /// <summary>The latest load that the caller has started or joined, or null if there is none.</summary>
    public Flight? Flight { get; private set; }

    /// <summary>The caller's final outcome, or null while it still needs a load.</summary>
    public LoadOutcome? Outcome { get; set; }

    /// <summary>Takes the outcome of the completed <see cref="Flight"/>, if the caller may use it.</summary>
    public void Accept(LoadOutcome? outcome) => Outcome = Flight switch
    {
        _ when !_hasJoined => outcome,
        _ when outcome is BusyLoad && Nesting is LoadNesting.LendsPermit => null,
        { IsPrivate: true } => LoadOutcome.NotShared,
        { IsInvalidated: true } when _mayFollowRemoval => null,
        _ => outcome,
    };

    /// <summary>Takes the place of the caller's waiter from an earlier request.</summary>
    public void Resume(FlightWaiter earlier)
    {
        Flight = earlier.Flight;
        QueueDeadline = earlier.QueueDeadline;
        _hasJoined = earlier._hasJoined;
        _mayFollowRemoval = earlier._mayFollowRemoval;
        IsResuming = true;
    }

    public void Start(Flight flight)
    {
        Flight = flight;
        _hasJoined = false;
    }

    /// <summary>Records that the caller waits for another caller's load.</summary>
    /// <param name="flight">The load.</param>
    /// <param name="mayFollowRemoval">Whether a tag may have been removed between its start and the request.</param>
    public void Join(Flight flight, bool mayFollowRemoval)
    {
        flight.AddValueUser();
        Flight = flight;
        _hasJoined = true;
        _mayFollowRemoval = mayFollowRemoval;
    }
}
