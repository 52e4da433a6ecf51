namespace Pinyon.Scheduling;

/// <summary>
/// Counts the work of a synchronous computation whose length a client controls, and interrupts the computation so that
/// it cannot occupy a shared thread. Not thread-safe.
/// </summary>
/// <remarks>
/// A computation first runs inline, for one slice. If it needs more, the meter throws a
/// <see cref="WorkInterruptedException"/>, and the caller repeats the computation in the <see cref="WorkerPool"/>. That
/// is only correct until the computation has an effect, so it calls <see cref="Seal"/> before its first write. Counting
/// work instead of reading a clock is cheaper, and makes the outcome independent of the machine's load.
/// </remarks>
/// <param name="checkpoint">
/// Called after each slice on a worker, and throws to interrupt the computation. Null for an inline computation.
/// </param>
internal sealed class WorkMeter(Action? checkpoint = null)
{
    /// <summary>The work in one slice. A unit of work takes roughly a nanosecond.</summary>
    public const long SliceCost = 256 << 10;

    private const int CopiedBytesPerUnit = 8;

    private long _sliceEnd = SliceCost;
    private bool _isUnlimited;

    /// <summary>The work that has been counted.</summary>
    public long Cost { get; private set; }

    /// <summary>Whether the computation runs on a thread that other clients' requests need.</summary>
    public bool IsInline => checkpoint is null && !_isUnlimited;

    /// <summary>Whether the computation has had an effect, so that it is no longer interrupted.</summary>
    public bool IsSealed { get; private set; }

    /// <summary>Whether the computation may block its thread. A sealed one holds locks that others wait for.</summary>
    public bool MayBlock => _isUnlimited || (!IsInline && !IsSealed);

    /// <summary>Creates a meter that never interrupts, for work that is bounded in another way.</summary>
    public static WorkMeter CreateUnlimited() => new() { _isUnlimited = true };

    /// <summary>Counts work that is about to be done.</summary>
    /// <exception cref="WorkInterruptedException">The computation must end without an effect.</exception>
    public void Add(long cost)
    {
        Cost += cost;
        if (Cost > _sliceEnd) EndSlice();
    }

    /// <summary>Counts the work of copying memory.</summary>
    /// <inheritdoc cref="Add" path="/exception"/>
    public void AddCopy(long bytes) => Add(bytes / CopiedBytesPerUnit);

    /// <summary>Uses up the rest of the slice, which moves an inline computation to a worker.</summary>
    /// <inheritdoc cref="Add" path="/exception"/>
    public void EndSlice()
    {
        _sliceEnd = Cost + SliceCost;
        if (IsSealed || _isUnlimited) return;
        if (checkpoint is null) throw new WorkInterruptedException();
        checkpoint();
    }

    /// <summary>Lengthens the current slice, for a computation that may occupy its thread for longer anyway.</summary>
    public void ExtendSlice(long cost) => _sliceEnd += cost;

    /// <summary>Lets the computation run to its end.</summary>
    public void Seal() => IsSealed = true;

    /// <summary>Prepares the meter for another computation.</summary>
    public void Reset()
    {
        Cost = 0;
        _sliceEnd = SliceCost;
        IsSealed = false;
    }
}

/// <summary>Unwinds a computation that a <see cref="WorkMeter"/> has interrupted. It can be repeated.</summary>
internal sealed class WorkInterruptedException() : Exception("The computation was interrupted before its first write.");
