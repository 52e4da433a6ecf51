using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Views.Slots;

/// <summary>
/// A per-slot write barrier. It lets a view change wait for the in-flight writes to slots that this node stops serving,
/// so that no write is applied or acknowledged after its slot has migrated. Only a write that waits enters the barrier;
/// any other write holds its key's lock throughout (see <see cref="IViewObserver.DrainWrites"/>).
/// </summary>
internal sealed class SlotWriteBarrier
{
    // A write can wait up to a second for the read leases of unresponsive members. If its slot migrates meanwhile, the
    // write must not be applied here, and must not be acknowledged after the slot's entries have been sent to the new
    // owner. Each slot therefore has an epoch and a count of the writes that entered in that epoch:
    //
    //   write                                          view change
    //   enter: count the write in the slot's epoch
    //   check that the current view serves the slot    publish the new view
    //   invalidate near caches                         drain: start a new epoch in each lost slot,
    //   under the key's lock: is the slot still served?       then wait for the previous epoch's writes
    //     yes: apply, replicate, acknowledge
    //     no:  reply `moved`
    //   exit: decrement the count ───────────────────► the slot's entries may now be migrated or dropped
    //
    // A write increments the count before it reads the view, and a view change publishes the view before it reads the
    // counts, with a full fence in between on both sides. So either the write sees the new view, or the view change
    // sees the write.
    //
    // Only the writes of the previous epoch are awaited. Later writes are redirected, and must not delay the change.
    //
    // A write costs two interlocked operations. Each of the 16,384 slots has one 64-bit word (128 KiB in total):
    //
    //   epoch (high 32 bits) | in-flight writes that entered in this epoch (low 32 bits)

    private const int CountBits = 32;

    private readonly ulong[] _slots = new ulong[KeySlot.Count];
    private TaskCompletionSource? _drained;
    private int _drainingWrites;

    /// <summary>
    /// Registers an in-flight write to the slot. Read the cluster view only after this call, and call
    /// <see cref="Exit"/> exactly once when the write finishes.
    /// </summary>
    /// <returns>
    /// The slot's current epoch, to be passed to <see cref="Exit"/>.
    /// </returns>
    public int Enter(int slot) => GetEpoch(Interlocked.Increment(ref _slots[slot]));

    /// <summary>Unregisters an in-flight write after it has been acknowledged or rejected.</summary>
    public void Exit(int slot, int epoch)
    {
        ref ulong word = ref _slots[slot];
        ulong seen = Volatile.Read(ref word);
        while (GetEpoch(seen) == epoch)
        {
            Invariant.Assert((uint)seen > 0, "Only a write that has entered the barrier exits it.");
            ulong found = Interlocked.CompareExchange(ref word, seen - 1, seen);
            if (found == seen) return;
            seen = found;
        }

        // The slot's epoch has changed since this write entered, so DrainAsync is waiting for the write. Decrement the
        // number of awaited writes, and complete the wait if this was the last one.
        if (Interlocked.Decrement(ref _drainingWrites) == 0) Volatile.Read(ref _drained)?.TrySetResult();
    }

    /// <summary>
    /// Waits for the writes that are in progress in the given slots. It starts a new epoch in each slot, so that writes
    /// that enter later are not awaited. Calls must not overlap.
    /// </summary>
    /// <param name="lostSlots">The slots that this node stopped serving in the view that was just published.</param>
    public Task DrainAsync(SlotSet lostSlots)
    {
        var drained = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Volatile.Write(ref _drained, drained);
        int inFlight = 0;
        foreach (int slot in lostSlots) inFlight += AdvanceEpoch(ref _slots[slot]);

        // Add the writes to wait for to the counter, and complete at once if they have all exited already. A write that
        // exited during the loop has decremented the counter in advance, so in that case the sum is zero.
        if (Interlocked.Add(ref _drainingWrites, inFlight) == 0) drained.TrySetResult();
        return drained.Task;
    }

    /// <summary>Atomically increments the epoch in a slot's word and resets its write count.</summary>
    /// <returns>The number of writes from the previous epoch that are still in flight.</returns>
    private static int AdvanceEpoch(ref ulong word)
    {
        ulong seen = Volatile.Read(ref word);
        while (true)
        {
            ulong next = ((seen >> CountBits) + 1) << CountBits;
            ulong found = Interlocked.CompareExchange(ref word, next, seen);
            if (found == seen) return (int)(uint)seen;
            seen = found;
        }
    }

    private static int GetEpoch(ulong word) => (int)(word >> CountBits);
}
