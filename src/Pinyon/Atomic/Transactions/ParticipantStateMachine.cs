namespace Pinyon.Transactions;

/// <summary>
/// Decides when one owner's part of a distributed transaction runs a call, commits or ends. It has no clock, lock or
/// I/O, and is not thread-safe. <see cref="TransactionParticipant"/> is its driver.
/// </summary>
/// <param name="createdAt">The start of the lease. All times are milliseconds on a monotonic clock.</param>
internal sealed class ParticipantStateMachine(long createdAt)
{
    //                      call finished
    //         ┌───────────────────┬──────────────────────────┐
    //         ▼      call         │      locks granted       │
    //        Idle ───────────► Locking ─────────────────► Running
    //        │  │                 │ expired                  │
    //        │  │ seal            └────────────┬─────────────┘
    //        │  ▼                              │ abort, commit, seal
    //        │ Sealed                          ▼
    //        │  │                          Aborting      the driver cancels the call
    //        ▼  ▼ commit                       │ call finished
    //     Committing ───────────────────►    Ended       the driver releases locks, buffer and memory
    //                  commit finished
    //
    // Idle and Sealed also lead to Ended, by an abort or when the lease expires. Three rules explain the diagram:
    //
    // * A call or a commit has the transaction's keys and buffer to itself, on any thread and for any time. No event
    //   waits for it, and nothing is released before it has finished.
    // * The coordinator cannot be committing while it waits for a call. The participant may then abort on its own,
    //   provided that the call reports the abort.
    // * Between calls, other owners may already have committed. Only the coordinator or the lease then ends the
    //   transaction, even if a migration or a clear waits for it.

    /// <summary>The time after the coordinator's last message, or the last call, at which the locks end.</summary>
    public static readonly TimeSpan LeaseDuration = TimeSpan.FromSeconds(1.8);

    private long _leaseStart = createdAt;
    private int _executedCalls;

    public ParticipantState State { get; private set; }

    private bool IsBetweenCalls => State is ParticipantState.Idle or ParticipantState.Sealed;

    private bool IsInCall => State is ParticipantState.Locking or ParticipantState.Running;

    /// <summary>
    /// Returns whether a call may start, and otherwise aborts. <see cref="OnCallFinished"/> must end an accepted call
    /// before the next call arrives.
    /// </summary>
    public bool OnCall(long now)
    {
        Invariant.Assert(!IsInCall && State is not ParticipantState.Aborting, "Calls take turns.");
        OnTick(now);
        if (State is not ParticipantState.Idle)
        {
            OnAbort();
            return false;
        }

        State = ParticipantState.Locking;
        _leaseStart = now;
        return true;
    }

    /// <summary>Returns whether the call, which now has its locks, may run its procedures.</summary>
    public bool OnLocksGranted(long now)
    {
        Invariant.Assert(
            State is ParticipantState.Locking or ParticipantState.Aborting, "Only a waiting call is granted locks.");
        OnTick(now);
        if (State is ParticipantState.Locking) State = ParticipantState.Running;
        return State is ParticipantState.Running;
    }

    /// <summary>Ends the accepted call, whether or not it has got its locks.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="executedCalls">The number of procedures that have been executed.</param>
    /// <returns>False if the transaction has ended. The call must then not report any procedure as executed.</returns>
    public bool OnCallFinished(long now, int executedCalls)
    {
        Invariant.Assert(IsInCall || State is ParticipantState.Aborting, "Only an accepted call finishes.");
        Invariant.Assert(
            executedCalls == 0 || State is not ParticipantState.Locking, "No procedure runs without its locks.");
        if (State is ParticipantState.Running) _leaseStart = now;
        _executedCalls += executedCalls;
        State = State is ParticipantState.Aborting ? ParticipantState.Ended : ParticipantState.Idle;
        OnTick(now);
        return State is ParticipantState.Idle;
    }

    /// <summary>Extends the lease, and returns true, if the transaction can continue.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="callCount">The number of executed procedures that the coordinator knows of.</param>
    public bool OnRenew(long now, int callCount)
    {
        OnTick(now);
        bool canContinue = IsInCall || State is ParticipantState.Idle;
        if (!canContinue || _executedCalls < callCount) return false;
        _leaseStart = now;
        return true;
    }

    /// <summary>Returns whether the commit may start, and otherwise aborts.</summary>
    /// <inheritdoc cref="OnRenew" path="/param"/>
    public bool OnCommit(long now, int callCount)
    {
        OnTick(now);
        bool mayCommit = IsBetweenCalls && _executedCalls >= callCount;
        if (mayCommit) State = ParticipantState.Committing;
        else OnAbort();
        return mayCommit;
    }

    /// <summary>Ends the commit that <see cref="OnCommit"/> has allowed.</summary>
    public void OnCommitFinished()
    {
        Invariant.Assert(State is ParticipantState.Committing, "Nothing interrupts a commit.");
        State = ParticipantState.Ended;
    }

    /// <summary>Aborts the transaction, unless its commit has started.</summary>
    public void OnAbort()
    {
        if (IsInCall) State = ParticipantState.Aborting;
        else if (IsBetweenCalls) State = ParticipantState.Ended;
    }

    /// <summary>Ends the transaction as soon as possible, because a migration or a clear waits for it.</summary>
    public void OnSeal()
    {
        if (IsInCall) State = ParticipantState.Aborting;
        else if (IsBetweenCalls) State = ParticipantState.Sealed;
    }

    /// <summary>Aborts the transaction if its lease has expired. It cannot expire while procedures run.</summary>
    public void OnTick(long now)
    {
        bool hasExpired = now - _leaseStart >= (long)LeaseDuration.TotalMilliseconds;
        if (hasExpired && State is not ParticipantState.Running) OnAbort();
    }
}

/// <summary>The state of a <see cref="ParticipantStateMachine"/>.</summary>
internal enum ParticipantState : byte
{
    /// <summary>The participant waits for the coordinator's next message.</summary>
    Idle,

    /// <summary>A call waits for its locks, or for the invalidation of near caches.</summary>
    Locking,

    /// <summary>A call runs its procedures.</summary>
    Running,

    /// <summary>A migration or a clear waits for the transaction, which can only commit or abort.</summary>
    Sealed,

    /// <summary>The transaction is aborted, but its call has not returned yet.</summary>
    Aborting,

    /// <summary>The writes are being applied and replicated.</summary>
    Committing,

    Ended,
}
