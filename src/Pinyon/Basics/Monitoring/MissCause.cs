namespace Pinyon.Monitoring;

/// <summary>The reason why a key has no entry.</summary>
public enum MissCause
{
    /// <summary>
    /// The key's owner remembers no removal. The key was never stored, was removed long ago, or had another owner then.
    /// </summary>
    NoRecord,

    /// <summary>The entry's time to live or time to idle has passed.</summary>
    Expired,

    /// <summary>The entry was removed to make space for others.</summary>
    Evicted,

    /// <summary>A caller has removed the key.</summary>
    Deleted,

    /// <summary>A caller has removed one of the entry's tags or a prefix of its key, or cleared its group.</summary>
    Invalidated,
}
