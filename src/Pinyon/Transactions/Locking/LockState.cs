namespace Pinyon.Transactions.Locking;

/// <summary>The state of a <see cref="LockRequest"/>. Only <see cref="Waiting"/> can change.</summary>
internal enum LockState : byte
{
    Waiting,
    Granted,

    /// <summary>Waiting could deadlock. The holder must release all its locks, and can then start again.</summary>
    Refused,

    /// <summary>The holder has stopped waiting.</summary>
    Cancelled,
}
