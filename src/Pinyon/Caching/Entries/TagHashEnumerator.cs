using System.Buffers.Binary;
using System.Buffers.Text;
using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Enumerates the hashes of the tags by which an entry can be removed, including those that <see cref="TagList.Fit"/>
/// has combined.
/// </summary>
/// <param name="tags">The entry's tags in <see cref="TagList"/> format, or an empty span.</param>
internal ref struct TagHashEnumerator(ReadOnlySpan<byte> tags)
{
    private ReadOnlySpan<byte> _tags = tags.IsEmpty ? default : tags[1..];
    private ReadOnlySpan<byte> _hashes;
    private ReadOnlySpan<byte> _names;

    public ulong Current { get; private set; }

    public readonly TagHashEnumerator GetEnumerator() => this;

    public bool MoveNext()
    {
        if (_hashes.Length >= TagList.HashLength)
        {
            Current = ParseHash(_hashes[..TagList.HashLength]);
            _hashes = _hashes[TagList.HashLength..];
            return true;
        }

        int nameLength = _names.IndexOf((byte)0);
        if (nameLength >= 0)
        {
            Current = StableHash.Of(_names[..nameLength]);
            _names = _names[(nameLength + 1)..];
            return true;
        }

        if (_tags.IsEmpty) return false;
        ReadOnlySpan<byte> tag = TagList.ReadNext(ref _tags);
        Current = StableHash.Of(tag);
        _hashes = TagList.GetCombinedHashes(tag);
        _names = TagList.GetCombinedNames(tag);
        return true;
    }

    // A client can send a combined tag that is malformed. The result is then the hash of no particular tag.
    private static ulong ParseHash(ReadOnlySpan<byte> text)
    {
        Span<byte> hash = stackalloc byte[sizeof(ulong)];
        hash.Clear();
        Base64Url.DecodeFromUtf8(text, hash, out _, out _);
        return BinaryPrimitives.ReadUInt64LittleEndian(hash);
    }
}
