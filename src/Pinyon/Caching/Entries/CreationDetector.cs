using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>Finds the writes that create a key, at the cost of one more lookup for each write.</summary>
/// <param name="reader">Looks up the key before the write.</param>
/// <param name="isServing">Returns whether this node serves a slot. Copies of other slots are not reported.</param>
/// <param name="observer">Receives <see cref="KeyChange.Created"/>.</param>
internal sealed class CreationDetector(EntryReader reader, Func<int, bool> isServing, IKeyObserver observer)
{
    /// <summary>Returns whether a write would create the key. The caller must hold the key's lock.</summary>
    public bool IsNew(in KeySpan key) => isServing(key.Slot) && reader.Peek(key).State is not EntryState.Found;

    public void OnCreated(in KeySpan key) => observer.OnChanged(key.Bytes, KeyChange.Created);
}
