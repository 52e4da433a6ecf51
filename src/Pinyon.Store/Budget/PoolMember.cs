namespace Pinyon.Store.Budget;

/// <summary>
/// A shard, as its <see cref="PagePool"/> sees it. The pool calls the methods while it holds its own lock, and each
/// method takes the shard's lock.
/// </summary>
/// <param name="account">The account to which the shard's pages are charged.</param>
/// <param name="ownerId">The ID that marks the shard's pages in the pool's region.</param>
internal abstract class PoolMember(PoolAccount account, short ownerId) : PageHolder
{
    /// <summary>The pages that a shard needs for entries, so that it can store any value below 16 KiB.</summary>
    public const int DefaultMinEntryPages = 8;

    public PoolAccount Account => account;

    public short OwnerId => ownerId;

    /// <summary>The number of pages that the shard needs to work at all, including its fixed overhead.</summary>
    public int MinPages => OverheadPages + MinEntryPages;

    /// <summary>The number of pages that the shard's objects and tables are charged for.</summary>
    public int OverheadPages { get; protected init; }

    /// <summary>The pages for entries that no other shard can take. It is lower in a very small pool.</summary>
    public int MinEntryPages { get; set; } = DefaultMinEntryPages;

    /// <summary>The highest number of pages that the shard's index can cover.</summary>
    public int MaxPages { get; protected init; }

    /// <summary>Whether the shard was closed, and gets no more pages.</summary>
    public bool HasLeft { get; set; }

    /// <summary>
    /// Whether the pool has refused the shard's last request for pages. While this flag is set, the shard evicts its
    /// own entries without asking again, so that writes to a full shard do not take the pool's lock.
    /// </summary>
    public bool IsDenied
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Raises the shard's page limit by <paramref name="pages"/>.</summary>
    /// <param name="pages">The number of additional pages.</param>
    /// <param name="expectedPages">The total number of pages that the shard can expect to get if it needs them.</param>
    public abstract void AddPages(int pages, int expectedPages);

    /// <summary>Gives up at most <paramref name="pages"/> pages that the shard can free without evicting.</summary>
    /// <returns>The number of pages by which the shard's page limit was lowered.</returns>
    public abstract int ReleaseUnusedPages(int pages);

    /// <summary>Gives up at most <paramref name="pages"/> pages, and evicts entries to free them.</summary>
    /// <returns>The number of pages by which the shard's page limit was lowered.</returns>
    public abstract int EvictPages(int pages);

    /// <summary>Gives up all pages of a closed shard, unless it still has pinned or uncommitted values.</summary>
    public abstract bool TryReleaseAllPages();

    /// <summary>Determines whether the shard has pages for <see cref="ReleaseUnusedPages"/> to give up.</summary>
    /// <returns>The number of whole pages that the shard holds without needing them.</returns>
    public abstract int Tick();
}
