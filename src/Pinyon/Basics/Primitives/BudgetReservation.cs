namespace Pinyon.Primitives;

/// <summary>
/// The bytes that one message has reserved in a <see cref="MemoryBudget"/>. Disposing the reservation releases the
/// bytes; disposing it again has no effect.
/// </summary>
internal sealed class BudgetReservation : IDisposable
{
    private readonly MemoryBudget? _budget;
    private long _bytes;
    private Action? _abort;

    public BudgetReservation(MemoryBudget? budget, long bytes)
    {
        _budget = budget;
        _bytes = bytes;
        StalledNode = new LinkedListNode<BudgetReservation>(this);
    }

    /// <summary>An empty reservation, for messages that are too small to count against a budget.</summary>
    public static BudgetReservation None { get; } = new(budget: null, bytes: 0);

    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>Replaces the release of the bytes, if they belong to a <see cref="SharedReservation"/>.</summary>
    public Action? LeaveShared { private get; init; }

    /// <summary>
    /// This reservation's node in the budget's list of stalled transfers. Used only by <see cref="MemoryBudget"/>.
    /// </summary>
    public LinkedListNode<BudgetReservation> StalledNode { get; }

    /// <summary>The timestamp at which the transfer stalled. Used only by <see cref="MemoryBudget"/>.</summary>
    public long StalledSince { get; set; }

    /// <summary>
    /// Records that the message's transfer is waiting for the other side to read or send more bytes. If this stall
    /// lasts too long while other messages are waiting for memory, the <see cref="MemoryBudget"/> aborts the transfer
    /// to free the reserved bytes.
    /// </summary>
    /// <param name="abort">Starts aborting the transfer. Called at most once, on any thread.</param>
    public void MarkStalled(Action abort)
    {
        if (_budget is null) return;
        Volatile.Write(ref _abort, abort);
        _budget.AddStalled(this);
        if (Interlocked.Read(ref _bytes) == 0) MarkProgressing(); // Undo the mark if Dispose ran concurrently.
    }

    /// <summary>Marks the transfer as making progress again, so that the budget does not abort it as stalled.</summary>
    public void MarkProgressing() => _budget?.RemoveStalled(this);

    public void Abort() => Interlocked.Exchange(ref _abort, null)?.Invoke();

    /// <summary>Reduces the reservation to <paramref name="bytes"/> and releases the rest to the budget.</summary>
    public void ShrinkTo(long bytes)
    {
        if (LeaveShared is not null) return;
        long held = Interlocked.Read(ref _bytes);
        if (bytes < held && Interlocked.CompareExchange(ref _bytes, bytes, held) == held)
        {
            _budget?.Release(held - bytes);
        }
    }

    /// <summary>
    /// Transfers the reserved bytes to a new reservation, which the caller must dispose. This reservation becomes
    /// empty.
    /// </summary>
    public BudgetReservation Transfer() => new(_budget, Interlocked.Exchange(ref _bytes, 0));

    public void Dispose()
    {
        long held = Interlocked.Exchange(ref _bytes, 0);
        MarkProgressing();
        if (held <= 0) return;
        if (LeaveShared is { } leave) leave();
        else _budget?.Release(held);
    }
}
