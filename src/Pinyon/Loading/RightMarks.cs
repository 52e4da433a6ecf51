namespace Pinyon.Loading;

/// <summary>The flags of a grant of the right to load, and of its release.</summary>
[Flags]
internal enum RightMarks
{
    None = 0,

    /// <summary>Of a grant: the owner still has an entry.</summary>
    HasEntry = 1,

    /// <summary>Of a release: the load has failed. Of a grant: the previous load has failed.</summary>
    Failed = 2,

    /// <summary>Of a release: the next load would deliver nothing either, so all that wait load now, one with a ticket.
    /// Otherwise the last of n instances would wait for n loads.</summary>
    FreesAll = 4,
}
