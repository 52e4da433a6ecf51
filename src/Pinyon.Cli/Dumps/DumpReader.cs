using System.Buffers.Binary;
using System.IO.Hashing;
using System.Numerics;
using Microsoft.Win32.SafeHandles;
using Pinyon.Cli.Client;

namespace Pinyon.Cli.Dumps;

/// <summary>Reads a dump in the <see cref="DumpFormat"/>. Each record is verified before it is decoded.</summary>
/// <remarks>Every method throws <see cref="CommandException"/> if the dump is truncated or damaged.</remarks>
/// <param name="name">The file's name for error messages.</param>
/// <param name="input">A buffered stream at the start of the dump.</param>
/// <param name="file">
/// The file behind <paramref name="input"/>, from which large values can be read again, or null for a pipe. A large
/// value from a pipe is held in memory.
/// </param>
internal sealed class DumpReader(string name, Stream input, SafeFileHandle? file)
{
    private const int MaxSmallValueBytes = 64 << 10;

    private const string BinaryHint =
        "A dump is binary, so saving it as text damages it, as an editor or the > of Windows PowerShell does.";

    private readonly Crc32 _checksum = new();

    // The metadata and the value of the current record. The buffers grow as needed.
    private byte[] _metadata = new byte[1 << 10];
    private byte[] _value = new byte[MaxSmallValueBytes];
    private int _metadataLength;
    private int _valueLength;
    private long _valueOffset;
    private long _recordOffset;
    private int _groupCount;

    /// <summary>The number of bytes read so far.</summary>
    public long Position { get; private set; }

    /// <summary>Reads the start of the dump. Call this method first.</summary>
    public DumpHeader ReadHeader()
    {
        Span<byte> magic = stackalloc byte[DumpFormat.Magic.Length];
        Position = input.ReadAtLeast(magic, magic.Length, throwOnEndOfStream: false);
        if (!DumpFormat.Magic.StartsWith(magic[..(int)Position]))
        {
            throw new CommandException(ExitCode.Failed, $"{name} is not a file that 'pinyon dump' wrote.", BinaryHint);
        }

        _checksum.Append(magic);
        Span<byte> version = stackalloc byte[1];
        Read(version);
        if (version[0] != DumpFormat.Version)
        {
            throw new CommandException(
                ExitCode.Failed,
                $"{name} has the format version {version[0]}, but this program reads version {DumpFormat.Version}.",
                "Load it with the version of pinyon that wrote it.");
        }

        DumpHeader header = ReadRecord() == DumpFormat.HeaderKind ? Decode(DecodeHeader) : throw Damaged();
        _groupCount = header.Groups.Count;
        return header;
    }

    /// <summary>Returns the next entry, or null at the end of the dump.</summary>
    public DumpEntry? ReadEntry() => MoveToNextEntry() ? Decode(DecodeEntry) : null;

    /// <summary>Verifies the next entry without decoding it. Returns false at the end of the dump.</summary>
    public bool MoveToNextEntry() => ReadRecord() switch
    {
        DumpFormat.EntryKind => true,
        DumpFormat.EndKind when input.ReadByte() < 0 => false,
        _ => throw Damaged(),
    };

    private static DumpHeader DecodeHeader(BinaryReader fields)
    {
        long createdAt = fields.Read7BitEncodedInt64();
        return new DumpHeader(createdAt, ReadStrings(fields, fields.Read7BitEncodedInt()) ?? []);
    }

    private static List<string>? ReadStrings(BinaryReader fields, int count)
    {
        if (count == 0) return null;

        List<string> strings = [];
        while (strings.Count < count) strings.Add(fields.ReadString());
        return strings;
    }

    private static long? ReadOptionalNumber(BinaryReader fields) =>
        fields.Read7BitEncodedInt64() is not 0 and var number ? number : null;

    private DumpEntry DecodeEntry(BinaryReader fields)
    {
        int groupIndex = fields.Read7BitEncodedInt();
        if (groupIndex < 0 || groupIndex >= _groupCount) throw Damaged();

        bool isLarge = _valueLength > MaxSmallValueBytes;
        return new DumpEntry
        {
            GroupIndex = groupIndex,
            Key = fields.ReadBytes(fields.ReadUInt16()),
            ExpiresAt = ReadOptionalNumber(fields),
            IdleMs = ReadOptionalNumber(fields),
            Flags = ReadOptionalNumber(fields),
            ContentType = fields.ReadString() is { Length: > 0 } contentType ? contentType : null,
            Tags = ReadStrings(fields, fields.ReadByte()),
            Type = fields.ReadString() is { Length: > 0 } type ? type : null,
            Value = _value.AsSpan(0, isLarge ? 0 : _valueLength).ToArray(),
            LargeValue = isLarge ? GetLargeValue() : null,
        };
    }

    private ReplayableBody GetLargeValue() => file is null
        ? new ReplayableBody(_value.AsMemory(0, _valueLength))
        : new ReplayableBody(file, _valueOffset, _valueLength);

    private T Decode<T>(Func<BinaryReader, T> decode)
    {
        try
        {
            using var fields = new BinaryReader(new MemoryStream(_metadata, 0, _metadataLength));
            return decode(fields);
        }
        catch (Exception exception) when (exception is IOException or FormatException)
        {
            throw Damaged();
        }
    }

    /// <summary>Reads the next record, verifies its checksum, and returns its kind.</summary>
    private byte ReadRecord()
    {
        _recordOffset = Position;
        Span<byte> prefix = stackalloc byte[DumpFormat.PrefixBytes];
        Read(prefix);
        _metadataLength = BinaryPrimitives.ReadInt32LittleEndian(prefix[1..]);
        _valueLength = BinaryPrimitives.ReadInt32LittleEndian(prefix[5..]);
        if (_metadataLength is < 0 or > DumpFormat.MaxMetadataBytes) throw Damaged();
        if (_valueLength is < 0 or > DumpFormat.MaxValueBytes) throw Damaged();

        ReadInto(ref _metadata, _metadataLength);
        _valueOffset = Position;
        if (file is null)
        {
            ReadInto(ref _value, _valueLength);
        }
        else
        {
            // A large value in a file passes through the buffer only for the checksum.
            for (int remaining = _valueLength; remaining > 0; remaining -= _value.Length)
            {
                Read(_value.AsSpan(0, Math.Min(remaining, _value.Length)));
            }
        }

        Span<byte> checksum = stackalloc byte[sizeof(uint)];
        ReadUnchecked(checksum);
        bool isIntact = BinaryPrimitives.ReadUInt32LittleEndian(checksum) == _checksum.GetCurrentHashAsUInt32();
        return isIntact ? prefix[0] : throw Damaged();
    }

    /// <summary>Fills a buffer that grows only as bytes arrive, because the length has not been verified yet.</summary>
    private void ReadInto(ref byte[] buffer, int length)
    {
        const long GrowthFactor = 8;
        long maxCapacity = BitOperations.RoundUpToPowerOf2((uint)length);
        for (int start = 0; start < length; start = buffer.Length)
        {
            if (start > 0) Array.Resize(ref buffer, (int)Math.Min(GrowthFactor * start, maxCapacity));
            Read(buffer.AsSpan(start..Math.Min(length, buffer.Length)));
        }
    }

    private void Read(Span<byte> bytes)
    {
        ReadUnchecked(bytes);
        _checksum.Append(bytes);
    }

    private void ReadUnchecked(Span<byte> bytes)
    {
        int count = input.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        Position += count;
        if (count == bytes.Length) return;

        throw new CommandException(
            ExitCode.Failed,
            $"{name} is truncated: it ends after {Position:N0} bytes, before the end of the dump.",
            "Copy the file again, or create a new dump.");
    }

    private CommandException Damaged() => new(
        ExitCode.Failed,
        $"{name} is damaged in the record at byte {_recordOffset:N0}.",
        $"Copy the file again, or create a new dump. {BinaryHint}");
}
