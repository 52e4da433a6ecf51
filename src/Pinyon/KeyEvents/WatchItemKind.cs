namespace Pinyon.KeyEvents;

/// <summary>
/// The meaning of an item in the requests between a <see cref="KeyWatcher"/> and a <see cref="WatchGrantor"/>, which
/// the item's flags carry. The numeric values are part of the wire format.
/// </summary>
internal enum WatchItemKind : uint
{
    /// <summary>A key to watch, or a key that has changed.</summary>
    Key,

    /// <summary>A key to watch in a group with hash tags.</summary>
    HashTaggedKey,

    /// <summary>Starts or renews the sender's watch lease. The item's value lists all prefixes to watch.</summary>
    Renewal,

    /// <summary>Any key of the group may have changed.</summary>
    WholeGroup,
}
