namespace Pinyon.NearCaching;

/// <summary>Why an owner would let a reader keep a copy of a key, in ascending order of priority.</summary>
internal enum GrantReason
{
    /// <summary>There is no reason, unless the reader has recently held a copy of a hot key.</summary>
    None,

    /// <summary>The reader asks for a copy, because it has read the same version before.</summary>
    RepeatedRead,

    /// <summary>The reader keeps the value in its L1 cache.</summary>
    L1,

    /// <summary>The key is hot.</summary>
    HotKey,
}
