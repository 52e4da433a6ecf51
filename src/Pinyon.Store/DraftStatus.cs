namespace Pinyon.Store;

/// <summary>Whether a draft could be begun.</summary>
internal enum DraftStatus : byte
{
    /// <summary>There is a draft.</summary>
    Begun,

    /// <summary>The value can never fit; nothing was evicted for it.</summary>
    TooLarge,

    /// <summary>
    /// Too much is being drafted: more than an eighth of the budget, or half of one part of it. Try later.
    /// </summary>
    Busy,
}
