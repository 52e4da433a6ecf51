namespace Pinyon.Entries;

/// <summary>The kind of change that an <see cref="IKeyObserver"/> is told about.</summary>
internal enum KeyChange : byte
{
    /// <summary>A caller stored a whole value.</summary>
    Set,

    /// <summary>A caller removed an existing entry.</summary>
    Removed,

    /// <summary>An increment, an append or a write of a range changed or created the value.</summary>
    Updated,

    /// <summary>A caller changed the entry's time to live or time to idle.</summary>
    ExpirationChanged,

    /// <summary>The result of a load was stored.</summary>
    Loaded,

    /// <summary>The store removed the entry because it had expired.</summary>
    Expired,

    /// <summary>The store evicted the entry to free memory.</summary>
    Evicted,

    /// <summary>A transaction wrote or removed the key, once or several times.</summary>
    Transacted,
}
