using System.Buffers;
using Pinyon.Entries.LargeValues;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>
/// The large value of a set, in an uncommitted entry that already has its prefix. Disposing it releases the entry,
/// unless that has been committed.
/// </summary>
/// <param name="Entry">The entry.</param>
/// <param name="PrefixLength">The number of the entry's bytes that precede the value.</param>
/// <param name="ReloadTimes">The times with which the prefix was created, or null.</param>
/// <param name="Writer">The writer that has reserved the entry.</param>
internal sealed record UncommittedValue(
    UncommittedEntry Entry, int PrefixLength, ReloadTimes? ReloadTimes, LargeValueWriter Writer) : IDisposable
{
    /// <summary>Moves the bytes that have arrived out of the store, and releases the entry.</summary>
    public byte[] MoveTo(byte[] array)
    {
        Entry.Written.Slice(PrefixLength).CopyTo(array);
        Dispose();
        return array;
    }

    /// <summary>Moves the whole value to a new array, for a write that cannot commit the entry at once.</summary>
    public byte[] MoveToArray() => MoveTo(ByteArrays.Allocate((int)Entry.Length - PrefixLength));

    public void Dispose() => Writer.Release(Entry);
}
