namespace Pinyon.Store.Budget;

/// <summary>
/// A party that holds pages of a <see cref="PagePool"/> and competes for them with its peers: an account with other
/// accounts, or a shard with the other shards of its account. Only the pool changes these properties, under its lock.
/// </summary>
internal abstract class PageHolder
{
    /// <summary>
    /// The holder's fraction of the pages for which it competes, at most 1. It is 0 only for the account of an inactive
    /// share, which has no claim on other accounts and is the first to give up pages.
    /// </summary>
    public double Weight { get; set; }

    /// <summary>The number of pages that the holder currently has, whether or not it uses them.</summary>
    public int Pages { get; set; }

    /// <summary>The number of pages that the holder can always get, and for which its peers never evict it.</summary>
    public int GuaranteedPages { get; set; }

    /// <summary>The holder's pages in relation to its weight. The peer with the highest load gives up pages.</summary>
    public double Load => OrdinaryPages / Weight;

    /// <summary>
    /// The pages of a shard's oversized values. They do not count in the competition with other shards, which would
    /// otherwise make the shard evict such a value as soon as the store is full.
    /// </summary>
    protected virtual int OversizedPages => 0;

    private int OrdinaryPages => Pages - OversizedPages;

    /// <summary>
    /// Returns the number of pages that this holder may take from <paramref name="peer"/>: enough to reach its own
    /// guarantee or the same <see cref="Load"/>, but only pages that the peer has borrowed. May be negative.
    /// </summary>
    public int GetClaimOn(PageHolder peer)
    {
        int borrowed = peer.OrdinaryPages - peer.GuaranteedPages;
        int toGuarantee = GuaranteedPages - OrdinaryPages;
        int toEqualLoad = (int)((peer.OrdinaryPages * Weight - OrdinaryPages * peer.Weight) / (Weight + peer.Weight));
        return Math.Min(borrowed, Math.Max(toGuarantee, toEqualLoad));
    }
}
