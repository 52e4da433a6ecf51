namespace Pinyon.Entries;

/// <summary>The outcome of a synchronous read from this node's store or near cache.</summary>
internal enum LocalReadStatus : byte
{
    /// <summary>The key holds a string, which the sink has received.</summary>
    Hit,

    /// <summary>The key has no value. Neither another member nor the loader needs to be asked.</summary>
    Miss,

    /// <summary>The key must be read asynchronously, because another member owns it or it must be loaded.</summary>
    NeedsRequest,

    /// <summary>The entry exceeds the read's size limit. Nothing was copied.</summary>
    TooLarge,

    /// <summary>The key holds a value that is not a string.</summary>
    WrongType,
}
