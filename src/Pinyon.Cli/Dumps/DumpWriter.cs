using System.Buffers.Binary;
using System.IO.Hashing;

namespace Pinyon.Cli.Dumps;

/// <summary>Writes a dump in the <see cref="DumpFormat"/>.</summary>
internal sealed class DumpWriter : IDisposable
{
    private readonly Stream _output;
    private readonly Crc32 _checksum = new();
    private readonly MemoryStream _metadata = new();
    private readonly BinaryWriter _fields;

    /// <summary>Begins a dump on a stream, which should be buffered.</summary>
    public DumpWriter(Stream output, DumpHeader header)
    {
        _output = output;
        _fields = new BinaryWriter(_metadata);
        Write([.. DumpFormat.Magic, DumpFormat.Version]);
        _fields.Write7BitEncodedInt64(header.CreatedAt);
        _fields.Write7BitEncodedInt(header.Groups.Count);
        foreach (string group in header.Groups) _fields.Write(group);
        BeginRecord(DumpFormat.HeaderKind, valueLength: 0);
        EndRecord();
    }

    /// <summary>The number of bytes written so far.</summary>
    public long Length { get; private set; }

    /// <summary>Writes an entry with its <see cref="DumpEntry.Value"/>.</summary>
    public void WriteEntry(DumpEntry entry)
    {
        BeginEntry(entry, entry.Value.Length);
        Write(entry.Value.Span);
        EndRecord();
    }

    /// <summary>Writes an entry whose value is streamed from <paramref name="copyValue"/>.</summary>
    /// <param name="entry">The key and the metadata.</param>
    /// <param name="valueLength">The number of bytes that <paramref name="copyValue"/> supplies.</param>
    /// <param name="copyValue">Passes the value in chunks to its argument.</param>
    public async Task WriteEntryAsync(
        DumpEntry entry, int valueLength, Func<Action<ReadOnlySpan<byte>>, Task> copyValue)
    {
        BeginEntry(entry, valueLength);
        await copyValue(Write);
        EndRecord();
    }

    /// <summary>Writes the end record, without which the dump counts as truncated, and flushes the stream.</summary>
    public void Complete()
    {
        BeginRecord(DumpFormat.EndKind, valueLength: 0);
        EndRecord();
        _output.Flush();
    }

    public void Dispose()
    {
        _fields.Dispose();
        _metadata.Dispose();
    }

    private void BeginEntry(DumpEntry entry, int valueLength)
    {
        _fields.Write7BitEncodedInt(entry.GroupIndex);
        _fields.Write(checked((ushort)entry.Key.Length));
        _fields.Write(entry.Key);
        _fields.Write7BitEncodedInt64(entry.ExpiresAt ?? 0);
        _fields.Write7BitEncodedInt64(entry.IdleMs ?? 0);
        _fields.Write7BitEncodedInt64(entry.Flags ?? 0);
        _fields.Write(entry.ContentType ?? "");
        _fields.Write(checked((byte)(entry.Tags?.Count ?? 0)));
        foreach (string tag in entry.Tags ?? []) _fields.Write(tag);
        _fields.Write(entry.Type ?? "");
        BeginRecord(DumpFormat.EntryKind, valueLength);
    }

    /// <summary>Writes the prefix of a record, and the metadata that has been collected for it.</summary>
    private void BeginRecord(byte kind, int valueLength)
    {
        int metadataLength = (int)_metadata.Length;
        Span<byte> prefix = stackalloc byte[DumpFormat.PrefixBytes];
        prefix[0] = kind;
        BinaryPrimitives.WriteInt32LittleEndian(prefix[1..], metadataLength);
        BinaryPrimitives.WriteInt32LittleEndian(prefix[5..], valueLength);
        Write(prefix);
        Write(_metadata.GetBuffer().AsSpan(0, metadataLength));
        _metadata.SetLength(0);
    }

    private void EndRecord()
    {
        Span<byte> checksum = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(checksum, _checksum.GetCurrentHashAsUInt32());
        _output.Write(checksum);
        Length += checksum.Length;
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        _checksum.Append(bytes);
        _output.Write(bytes);
        Length += bytes.Length;
    }
}
