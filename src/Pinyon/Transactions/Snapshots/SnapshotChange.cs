namespace Pinyon.Transactions.Snapshots;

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
