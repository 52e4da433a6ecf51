using Pinyon.Cluster;
using Pinyon.Cluster.Leases;
using Pinyon.Peers;
using Pinyon.Peers.Batches;

namespace Pinyon.Groups.Calls;

/// <summary>A request on its way: what is asked, and what has been answered so far.</summary>
/// <param name="View">The view when it begins.</param>
/// <param name="Operation">What to do with each item.</param>
/// <param name="Items">The keys.</param>
/// <param name="Deadline">When all must be over.</param>
internal sealed record OwnerCall(
    ClusterView View, PeerOperation Operation, PeerItem[] Items, Deadline Deadline)
{
    // A peer may know of a member before this node does, so an owner that is unknown here, or known at another address,
    // is believed. That gives a peer that lies no power over the data: it was asked itself, and whatever the member
    // that it names may learn or answer, it could have told or answered. But each of them is a connection to wherever
    // it says. So a request goes to few of them, and nothing is remembered of any: the call is final, which neither
    // asks for leases nor keeps copies (R4).

    /// <summary>Strangers to which one request is taken.</summary>
    public const int MaxStrangers = 64;

    private readonly ClusterView _first = View;
    private HashSet<Member>? _strangers;
    private HashSet<Member>? _lost;

    /// <summary>The places of a request with one item.</summary>
    public static List<int> First { get; } = [0];

    /// <summary>The view by which owners are chosen: what is asked again follows the newest one.</summary>
    public ClusterView View { get; set; } = View;

    /// <summary>One for each item.</summary>
    public Answer[] Answers { get; } = new Answer[Items.Length];

    /// <summary>
    /// For each item the first error, if it was sent again: should it fail in the end, that is the reason, and the
    /// first copy of a write may still have been applied. Null while there is none.
    /// </summary>
    public CacheException?[]? Unanswered { get; private set; }

    /// <summary>When a member was last sent a write of it, on this node's monotonic clock.</summary>
    public long SentAt { get; set; }

    /// <summary>The lease under which the first level may keep the only item; null if it may not.</summary>
    public HeldLease? Lease { get; set; }

    /// <summary>Whether the caller reads a long value in pieces itself; only for one item.</summary>
    public bool Opens { get; init; }

    /// <summary>Whether it writes little, and without regard to what is there.</summary>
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

    /// <summary>Who is asked for an item: its owner, or while that is down a member that stands in (R6).</summary>
    public OwnerTarget TargetOf(int place)
    {
        int rank = View.RankToAsk(Items[place].Key.Slot, out MemberLink? link);
        return new OwnerTarget(link, Rank: rank);
    }

    /// <summary>The batch of a request with one item.</summary>
    public static Batch<OwnerTarget> Only(in OwnerTarget target) => new(target, First);

    /// <summary>All items that a rule gives a target, in batches.</summary>
    /// <param name="targetOf">The target of the item at a place; null = nothing is to be sent for it.</param>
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

    /// <summary>Takes over the results of a reply.</summary>
    /// <param name="places">The items that were asked for.</param>
    /// <param name="reply">The reply.</param>
    /// <param name="target">Who sent it.</param>
    /// <param name="mayRepeat">A write that came late may be sent again, until the deadline.</param>
    /// <returns>The places to ask for again: the reply had no room for them, or they came late and may come again.
    /// </returns>
    public IReadOnlyList<int> Take(IReadOnlyList<int> places, PeerReply reply, OwnerTarget target, bool mayRepeat)
    {
        List<int>? open = null;
        for (int i = 0; i < places.Count; i++)
        {
            Answer answer = Failures.Take(reply.Results[i], Operation, Items[places[i]]);
            PeerStatus status = answer.Result.Status;
            Answers[places[i]] = answer with { Rank = target.RankAsked };
            if ((status is PeerStatus.NotSent && i > 0)
                || (status is PeerStatus.Late && mayRepeat && Deadline.Remaining > TimeSpan.Zero))
            {
                (open ??= []).Add(places[i]);
            }
        }

        return open ?? (IReadOnlyList<int>)[];
    }

    /// <summary>An item is sent again after an error.</summary>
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

    /// <summary>What was moved, by the owners that were named. If such a one is lost, the member that named
    /// it has yet to see that, or to go on without it: this node's view says once more who is asked.</summary>
    /// <param name="now">The present view: members may have changed since the request began.</param>
    public List<Batch<OwnerTarget>> Moved(ClusterView now)
    {
        bool isRead = Operation.IsRead() || Operation.IsOfRight();
        if (!Array.Exists(Answers, answer => answer.Result.Status is PeerStatus.Moved || answer.IsNamedLost(isRead)))
        {
            return [];
        }

        View = now;
        bool isAgain = _strangers?.Count > (_lost?.Count ?? 0);   // a stranger leads to no further one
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
    /// The highest clock by which one of these writes came late. It may be so far ahead that our own does not follow.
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
        return _strangers.Contains(owner) || (!isAgain && _strangers.Count < MaxStrangers && _strangers.Add(owner))
            ? new OwnerTarget(null, owner, Final: true)
            : null;
    }
}
