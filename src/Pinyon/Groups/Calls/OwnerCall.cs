using Pinyon.Cluster;
using Pinyon.Cluster.Leases;
using Pinyon.Peers;
using Pinyon.Peers.Batches;

namespace Pinyon.Groups.Calls;

/// <summary>
/// The state of one caller's request while it is being routed: its items, and the outcome of each item so far.
/// </summary>
/// <param name="View">The cluster view at the start of the request.</param>
/// <param name="Operation">The operation to execute on each item.</param>
/// <param name="Items">The keys, with their values if the operation writes.</param>
/// <param name="Deadline">The time by which the whole request must complete.</param>
internal sealed record OwnerCall(
    ClusterView View, PeerOperation Operation, PeerItem[] Items, Deadline Deadline)
{
    // A peer can learn about a new member before this node does, so a redirect is followed even if its target is
    // unknown here or has a different address. This gives a lying peer no additional access to data: that peer has
    // already received the request and could have sent any reply itself. It does make this node connect to an address
    // that the peer chooses. A request therefore contacts a limited number of unknown members and retains nothing from
    // them: the request is final, so it neither requests a read lease nor fills the near cache.

    /// <summary>
    /// The maximum number of members outside this node's view to which one request follows redirects.
    /// </summary>
    public const int MaxStrangers = 64;

    private readonly ClusterView _first = View;
    private HashSet<Member>? _strangers;
    private HashSet<Member>? _lost;

    /// <summary>The shared list of item indexes for a request that has a single item.</summary>
    public static List<int> First { get; } = [0];

    /// <summary>
    /// The cluster view used to select targets. It is replaced with the current view before each retry.
    /// </summary>
    public ClusterView View { get; set; } = View;

    /// <summary>The current outcome of each item, in the order of the items.</summary>
    public Answer[] Answers { get; } = new Answer[Items.Length];

    /// <summary>
    /// The error of the first attempt for each item that was retried, or null if no item was. If the retry fails too,
    /// the caller gets this error, because the first attempt of a write may have been applied.
    /// </summary>
    public CacheException?[]? Unanswered { get; private set; }

    /// <summary>
    /// The time when a write of this request was last sent to a member, in milliseconds on this node's monotonic clock.
    /// </summary>
    public long SentAt { get; set; }

    /// <summary>
    /// The read lease under which an L1 cache may retain the result of a single-item read, or null if the result must
    /// not be cached.
    /// </summary>
    public HeldLease? Lease { get; set; }

    /// <summary>
    /// Whether a large value is returned to the caller as a stream instead of being buffered. Only single-item requests
    /// use this.
    /// </summary>
    public bool Opens { get; init; }

    /// <summary>
    /// Whether the request has only unconditional items with at most 64 KB of values in total, so that a write can be
    /// retried safely.
    /// </summary>
    public bool IsShortAndPlain
    {
        get
        {
            long bytes = 0;
            for (int i = 0; i < Items.Length && bytes <= PeerResult.LongestInMemory; i++)
            {
                if (Operation.DependsOnEntry(Items[i])) return false;
                bytes += Items[i].Length;
            }

            return bytes <= PeerResult.LongestInMemory;
        }
    }

    public bool IsFound(int place) =>
        Answers[place] is { Error: null, Result.Status: PeerStatus.Found or PeerStatus.Unchanged };

    public PeerItem[] ItemsAt(IReadOnlyList<int> places) =>
        places.Count == Items.Length ? Items : [.. places.Select(place => Items[place])];

    /// <summary>
    /// Returns the member to send an item to: the owner of the item's slot, or a fallback node while the owner is down.
    /// </summary>
    public OwnerTarget TargetOf(int place)
    {
        int rank = View.RankToAsk(Items[place].Key.Slot, out MemberLink? link);
        return new OwnerTarget(link, Rank: rank);
    }

    /// <summary>Creates the batch for a single-item request.</summary>
    public static Batch<OwnerTarget> Only(in OwnerTarget target) => new(target, First);

    /// <summary>Groups the request's items into batches by target member.</summary>
    /// <param name="targetOf">Returns the target for the item at an index, or null to skip that item.</param>
    public List<Batch<OwnerTarget>> Batches(Func<int, OwnerTarget?> targetOf)
    {
        if (Items.Length == 1) return targetOf(0) is { } target ? [Only(target)] : [];

        var batches = new BatchBuilder<OwnerTarget>(Items);
        for (int place = 0; place < Items.Length; place++)
        {
            if (targetOf(place) is { } target) batches.Add(target, place);
        }

        return batches.Build();
    }

    /// <summary>Records the results of a reply as the outcomes of the items that were sent.</summary>
    /// <param name="places">The indexes of the items that were sent, in the order of the reply's results.</param>
    /// <param name="reply">The member's reply.</param>
    /// <param name="target">The member that sent the reply.</param>
    /// <param name="mayRepeat">Whether a write that was rejected as past its deadline may be retried.</param>
    /// <returns>
    /// The indexes of the items to resend, because they did not fit in the reply or are writes that may be retried.
    /// </returns>
    public IReadOnlyList<int> Take(IReadOnlyList<int> places, PeerReply reply, OwnerTarget target, bool mayRepeat)
    {
        List<int>? open = null;
        for (int i = 0; i < places.Count; i++)
        {
            Answer answer = Failures.Take(reply.Results[i], Operation, Items[places[i]]);
            PeerStatus status = answer.Result.Status;
            Answers[places[i]] = answer with { Rank = target.RankAsked };
            bool didNotFit = status is PeerStatus.NotSent && i > 0;
            bool isRetriableWrite = status is PeerStatus.Late && mayRepeat && Deadline.Remaining > TimeSpan.Zero;
            if (didNotFit || isRetriableWrite)
            {
                (open ??= []).Add(places[i]);
            }
        }

        return open ?? (IReadOnlyList<int>)[];
    }

    /// <summary>
    /// Saves an item's current error before the item is retried, unless an earlier error is already saved.
    /// </summary>
    public void NoteUnanswered(int place)
    {
        Unanswered ??= new CacheException?[Answers.Length];
        Unanswered[place] ??= Answers[place].Error;
    }

    public void Fail(IReadOnlyList<int> places, OwnerTarget target, PeerException exception)
    {
        if (target.Stranger is { } stranger) (_lost ??= []).Add(stranger);
        foreach (int place in places)
        {
            CacheException error = Failures.From(exception, Operation, Items[place]);
            Answers[place] = new Answer(default, error) { Rank = target.RankAsked, Link = target.Link };
        }
    }

    /// <summary>
    /// Groups the redirected items into batches for the members that the redirects name. If a redirect target is
    /// unreachable, the redirecting member has not noticed that yet, so this node's own view selects the target again.
    /// </summary>
    /// <param name="now">The current cluster view, which may have changed since the request started.</param>
    public List<Batch<OwnerTarget>> Moved(ClusterView now)
    {
        bool isRead = Operation.IsRead() || Operation.IsOfRight();
        if (!Array.Exists(Answers, answer => answer.Result.Status is PeerStatus.Moved || answer.IsNamedLost(isRead)))
        {
            return [];
        }

        View = now;
        // Once an unknown member has replied, do not follow redirects to further unknown members.
        bool isAgain = _strangers?.Count > (_lost?.Count ?? 0);
        return Batches(place =>
        {
            Answer answer = Answers[place];
            if (answer.IsNamedLost(isRead)) NoteUnanswered(place);
            else if (answer is not { Error: null, Result: { Status: PeerStatus.Moved, Owner: not null } }) return null;
            return answer.Result.Owner is { } owner && _lost?.Contains(owner) != true
                ? TargetOf(owner, isAgain)?.InPlace(answer.Result.Flags)
                : TargetOf(place).AsFinal();
        });
    }

    /// <summary>
    /// Returns the highest clock value at which a member rejected one of these writes as past its deadline, or 0. That
    /// clock can be so far ahead that this node's clock has not adopted it.
    /// </summary>
    public ulong LastRefusal(IReadOnlyList<int> places)
    {
        ulong highest = 0;
        foreach (int place in places)
        {
            PeerResult result = Answers[place].Result;
            highest = result.Status is PeerStatus.Late ? Math.Max(highest, result.Version) : highest;
        }

        return highest;
    }

    private OwnerTarget? TargetOf(Member owner, bool isAgain)
    {
        if (owner.Name == View.Self.Name) return new OwnerTarget(null, Final: true);
        if ((View.Find(owner) ?? _first.Find(owner)) is { } link) return new OwnerTarget(link, Final: true);
        _strangers ??= [];
        if (!_strangers.Contains(owner))
        {
            if (isAgain || _strangers.Count >= MaxStrangers) return null;
            _strangers.Add(owner);
        }

        return new OwnerTarget(null, owner, Final: true);
    }
}
