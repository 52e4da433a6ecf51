using Pinyon.Messages;

namespace Pinyon.Invalidation;

/// <summary>
/// The removals by tag or prefix that this node has announced in one group, and that have failed and have not been
/// repeated yet. Members may still have their announcements, or receive them later. This class is thread-safe.
/// </summary>
internal sealed class InterruptedRemovals
{
    // Only the sender knows that a removal has stopped, so only the sender ends its announcement, and by its ID. To a
    // member, it looks like a running removal of the same tag. A repeat cannot reuse the ID, because its batch may have
    // other tags, and because a late round of the failed removal would then end the repeat's announcement.

    /// <summary>The maximum number of removals. The announcements of older ones are left to expire.</summary>
    private const int MaxCount = 64;

    private readonly OrderedLock _lock = new();
    private readonly List<Removal> _removals = [];

    /// <summary>Records a failed removal.</summary>
    /// <param name="id">The ID of its announcement.</param>
    /// <param name="operation">A tag removal or a prefix removal.</param>
    /// <param name="names">The hashes of its tags, or of its prefix.</param>
    /// <param name="failedAt">The reading of the hybrid logical clock at its failure.</param>
    public void Add(ulong id, PeerOperation operation, ulong[] names, ulong failedAt)
    {
        using (_lock.Enter())
        {
            if (_removals.Count == MaxCount) _removals.RemoveAt(0);
            _removals.Add(new Removal(id, operation, [.. names], failedAt));
        }
    }

    /// <summary>Records a successful removal, and forgets the failed ones whose last name it has repeated.</summary>
    /// <param name="operation">The successful operation.</param>
    /// <param name="names">The hashes of its tags, or of its prefix.</param>
    /// <param name="startedAt">The reading of the hybrid logical clock at its start.</param>
    /// <returns>The IDs of the announcements that the caller must end.</returns>
    public ulong[] TakeRepeated(PeerOperation operation, ulong[] names, ulong startedAt)
    {
        using (_lock.Enter())
        {
            foreach (Removal removal in _removals)
            {
                if (removal.Operation == operation && removal.FailedAt < startedAt) removal.Names.ExceptWith(names);
            }

            ulong[] ids = [.. _removals.Where(static each => each.Names.Count == 0).Select(static each => each.Id)];
            _removals.RemoveAll(static each => each.Names.Count == 0);
            return ids;
        }
    }

    private sealed record Removal(ulong Id, PeerOperation Operation, HashSet<ulong> Names, ulong FailedAt);
}
