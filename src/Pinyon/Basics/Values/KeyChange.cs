namespace Pinyon.Values;

/// <summary>The kind of change that keyspace notifications and watches are told about.</summary>
internal enum KeyChange : byte
{
    /// <summary>A caller stored a whole value.</summary>
    Set,

    /// <summary>A caller stored a whole value, and gave it a time to live.</summary>
    SetWithExpiration,

    /// <summary>A caller removed an existing entry.</summary>
    Removed,

    /// <summary>An increment changed or created the value.</summary>
    Incremented,

    /// <summary>A caller changed the entry's time to live or time to idle.</summary>
    ExpirationChanged,

    /// <summary>The result of a load was stored.</summary>
    Loaded,

    /// <summary>The store removed the entry because it had expired.</summary>
    Expired,

    /// <summary>The store evicted the entry to free memory.</summary>
    Evicted,

    /// <summary>This node, as the key's owner, has received a write that another member had accepted for it.</summary>
    Replicated,

    /// <summary>A write, which is reported too, created the key.</summary>
    Created,
}
