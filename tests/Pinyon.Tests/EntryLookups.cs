using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Tests;

/// <summary>Reads whole entries from one node's store, whether or not that node owns them.</summary>
internal static class EntryLookups
{
    public static (EntryState State, ulong Version, ReadOnlyMemory<byte> Value) Lookup(
        this EntryReader reader, CacheKey key)
    {
        var buffer = new EntryBuffer(int.MaxValue);
        reader.Read(key, ref buffer, out EntryHeader entry);
        return (entry.State, entry.Version, entry.IsMissing ? default : buffer.Value);
    }

    public static (EntryState State, PeerResult Result) Lookup(this KeyReader reader, CacheKey key)
    {
        PeerResult result = reader.Read(new PeerItem(key), int.MaxValue, LookupOptions.None, out EntryHeader entry);
        return (entry.State, result);
    }
}
