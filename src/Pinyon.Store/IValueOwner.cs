namespace Pinyon.Store;

/// <summary>
/// Releases the store memory that an <see cref="UncommittedEntry"/> or <see cref="EntryPin"/> holds when the caller
/// disposes it.
/// </summary>
internal interface IValueOwner
{
    /// <summary>Frees the memory of an uncommitted entry that the caller has abandoned.</summary>
    void Discard(uint uncommitted);

    /// <summary>Releases one pin on an entry's value.</summary>
    void Unpin(uint entry);
}
