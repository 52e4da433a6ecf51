using Pinyon.Entries;

namespace Pinyon.Procedures;

/// <summary>A copy of a key's state, which a caller can change and then write back to the key's owner.</summary>
internal sealed class KeySnapshot(CacheKey key)
{
    public CacheKey Key { get; } = key;

    /// <summary>The key's <see cref="IProcedureView.GetChangeStamp">change stamp</see> when it was read.</summary>
    public ulong Stamp { get; set; }

    /// <inheritdoc cref="IProcedureView.IsStored" path="/summary"/>
    public bool IsStored { get; set; }

    /// <summary>The entry's <see cref="IProcedureView.GetLockTime">lock time</see>, on this node's clock.</summary>
    public long? LockTime { get; set; }

    /// <summary>The entry's metadata, with times on this node's clock, or null if the key has no entry.</summary>
    public EntryMetadata? Entry { get; set; }

    /// <summary>The entry's value. It is empty if only the metadata was read.</summary>
    public ReadOnlyMemory<byte> Value { get; set; }

    /// <summary>The size of a collection of which <see cref="Value"/> has only some members, or else null.</summary>
    public int? FullCount { get; set; }

    public SnapshotChange Change { get; set; }

    /// <summary>Returns a snapshot that can be changed independently. It shares the immutable value.</summary>
    public KeySnapshot Clone() => (KeySnapshot)MemberwiseClone();
}

/// <summary>The change that was made to a <see cref="KeySnapshot"/>. The numbers are sent between members.</summary>
internal enum SnapshotChange : byte
{
    None,

    /// <summary>The value and all attributes were replaced.</summary>
    Set,

    /// <summary>Only the time to live or the time to idle was changed.</summary>
    Expiration,

    Remove,
}
