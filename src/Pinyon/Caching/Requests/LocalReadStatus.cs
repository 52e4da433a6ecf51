namespace Pinyon.Requests;

/// <summary>The outcome of a synchronous read from this node's store or near cache.</summary>
internal enum LocalReadStatus : byte
{
    /// <summary>The key holds a string, which has been copied.</summary>
    Hit,

    /// <summary>The key has no value. Neither another member nor the loader needs to be asked.</summary>
    Miss,

    /// <summary>The read must wait for another member, a loader, a transaction, or a large value's stream.</summary>
    NeedsRequest,

    /// <summary>The key holds a value that is not a string.</summary>
    WrongType,
}
