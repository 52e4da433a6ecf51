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

    /// <summary>The latest load that the caller has started or joined, or null if there is none.</summary>
    public Flight? Flight { get; private set; }

    /// <summary>The caller's final outcome, or null while it still needs a load.</summary>
    public LoadOutcome? Outcome { get; set; }

    /// <summary>Takes the outcome of the completed <see cref="Flight"/>, if the caller may use it.</summary>
    public void Accept(LoadOutcome? outcome) => Outcome = Flight switch
    {
        _ when !_hasJoined => outcome,
        { IsPrivate: true } => LoadOutcome.NotShared,
        { IsInvalidated: true } when _mayFollowRemoval => null,
        _ => outcome,
    };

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
        Flight = flight;
        _hasJoined = true;
        _mayFollowRemoval = mayFollowRemoval;
    }
}
