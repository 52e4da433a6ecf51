namespace Pinyon.Resp.Collections;

/// <summary>The order of the items in an <see cref="ItemTree"/>, which determines their sort keys.</summary>
internal enum ItemOrder
{
    /// <summary>The caller chooses each item's position. All sort keys are 0.</summary>
    Position,

    /// <summary>Each leaf has a range of the names' hashes, and is not sorted within itself.</summary>
    Hash,

    /// <summary>Items are sorted by score, and then by name.</summary>
    Score,
}
