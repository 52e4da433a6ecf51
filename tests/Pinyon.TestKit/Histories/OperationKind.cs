namespace Pinyon.TestKit.Histories;

/// <summary>The kind of an operation in a history.</summary>
internal enum OperationKind
{
    /// <summary>Reads the value, or misses.</summary>
    Get,

    /// <summary>Writes a value.</summary>
    Set,

    /// <summary>Removes the key.</summary>
    Delete,

    /// <summary>Adds <see cref="Operation.Argument"/> to the stored number. A missing key counts as 0.</summary>
    Increment,

    /// <summary>Appends the three digits of <see cref="Operation.Argument"/> to the stored value.</summary>
    Append,

    /// <summary>Writes a value and returns the previous one.</summary>
    GetAndSet,

    /// <summary>Removes the key and returns the previous value.</summary>
    GetAndRemove,

    /// <summary>
    /// Sets a time to live of <see cref="Operation.Argument"/> milliseconds. The value is unchanged, so only
    /// <see cref="ExpiryRule"/> checks this operation.
    /// </summary>
    Expire,

    /// <summary>
    /// A loader call that returned a value. It counts as an optional write at the start of the call, however long the
    /// call took.
    /// </summary>
    Load,

    /// <summary>
    /// A change of the key's owner, from the first member that saw the change to the last. The outcome states whether
    /// the entry was lost during the change: certainly, possibly, or not at all.
    /// </summary>
    Change,
}
