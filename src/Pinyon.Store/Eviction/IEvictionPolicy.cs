namespace Pinyon.Store.Eviction;

/// <summary>Selects the entries to evict when a shard is full. Each shard has its own policy instance.</summary>
/// <remarks>
/// <para>
/// All members are called while the shard's lock is held. The shard calls <see cref="Evict"/> until a new entry fits
/// and only then calls <see cref="Add"/>, so a write never evicts its own entry. The <c>now</c> parameters are the
/// caller's clock in milliseconds.
/// </para>
/// <para>
/// <see cref="Evict"/> may be called while <see cref="TotalCharge"/> is well below <see cref="Capacity"/>, because
/// fragmentation can exhaust the pages first. <see cref="TotalCharge"/> may exceed <see cref="Capacity"/> if a single
/// entry is larger than the capacity, or in a simulator that adds before it evicts.
/// </para>
/// </remarks>
internal interface IEvictionPolicy
{
    /// <summary>
    /// The limit on the total size of the policy's entries, measured in bytes or as a number of entries. The shard
    /// changes the capacity at run time, when it borrows or returns memory.
    /// </summary>
    long Capacity { get; set; }

    /// <summary>
    /// The total size of all entries that the policy tracks, in the same unit as <see cref="Capacity"/>: bytes or a
    /// number of entries.
    /// </summary>
    long TotalCharge { get; }

    /// <summary>
    /// The native and managed memory that the policy's own data structures use, in bytes. It counts toward the budget,
    /// and excludes the links that are stored in the entries.
    /// </summary>
    long OverheadBytes { get; }

    /// <summary>
    /// Starts tracking a newly stored entry. When this method is called, the entry's queue links are uninitialized, and
    /// the header bits that are reserved for the eviction policy are 0.
    /// </summary>
    void Add(uint entry, ulong hash, long now);

    /// <summary>
    /// Records an access to an entry: a read, or an overwrite that did not change the entry's size. Reads are buffered,
    /// so they are reported with a delay, and some are never reported.
    /// </summary>
    void RecordHit(uint entry, ulong hash, long now);

    /// <summary>Records a read of a key that has no entry.</summary>
    void RecordMiss(ulong hash);

    /// <summary>
    /// Returns how often an entry was accessed after it was added. Never <see cref="AccessFrequency.Unspecified"/>.
    /// </summary>
    AccessFrequency GetAccessFrequency(uint entry);

    /// <summary>
    /// Treats an entry as recently used, because its copy in another store is new or was accessed. Afterwards, the
    /// entry has at least the number of hits that <paramref name="frequency"/> stands for.
    /// </summary>
    /// <param name="entry">The local entry.</param>
    /// <param name="frequency">A frequency above <see cref="AccessFrequency.Never"/>.</param>
    void Promote(uint entry, AccessFrequency frequency);

    /// <summary>
    /// Starts tracking a copy of another store's entry, as the next candidate for eviction. Unlike <see cref="Add"/>,
    /// the call does not count as a request. If the entry was accessed in the other store, <see cref="Promote"/> is
    /// called next.
    /// </summary>
    void AddCopy(uint entry, ulong hash);

    /// <summary>Stops tracking an entry that was removed or has expired. Not called for evicted entries.</summary>
    void Remove(uint entry, ulong hash);

    /// <summary>
    /// Records that an entry was overwritten and its charge changed. The write also counts as one access.
    /// </summary>
    /// <param name="entry">The entry, which already has its new charge.</param>
    /// <param name="oldCharge">The entry's charge before the write.</param>
    /// <param name="hash">The hash of the entry's key.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    void Resize(uint entry, int oldCharge, ulong hash, long now);

    /// <summary>
    /// Updates the eviction policy's references to an entry that has moved in memory from block <paramref name="from"/>
    /// to block <paramref name="to"/>. The caller has already copied the entry, including its queue links and policy
    /// bits.
    /// </summary>
    void Move(uint from, uint to);

    /// <summary>Selects an entry to evict and stops tracking it. The caller frees the entry's memory.</summary>
    /// <returns>The evicted entry, or 0 if the policy has no entries.</returns>
    uint Evict(long now);

    /// <summary>Copies all tracked entries to a buffer that has space for them, and returns their number.</summary>
    int CopyEntries(Span<uint> target);

    /// <summary>
    /// Shrinks the policy's tables if they have grown for at least twice as many entries as the policy tracks now.
    /// </summary>
    void TrimExcess();

    /// <summary>
    /// Verifies the policy's data structures, and adds a message to <paramref name="errors"/> for each inconsistency.
    /// Intended for tests.
    /// </summary>
    /// <returns>All entries that the policy tracks.</returns>
    IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors);
}
