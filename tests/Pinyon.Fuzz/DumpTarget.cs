extern alias cli;

using System.Buffers.Binary;
using System.IO.Hashing;
using cli::Pinyon.Cli;
using cli::Pinyon.Cli.Dumps;
using Microsoft.Win32.SafeHandles;

namespace Pinyon.Fuzz;

/// <summary>
/// Checks that <see cref="DumpReader"/> rejects a damaged dump with an error message and allocates little, whether it
/// reads a file or a pipe, and that a dump that it accepts can be written again.
/// </summary>
internal sealed class DumpTarget : IFuzzTarget
{
    private const int FixedAllocation = 256 << 10;

    /// <summary>Stands for the dump's file. The reader passes the handle on, but does not read from it.</summary>
    private static readonly SafeFileHandle File = new();

    public string[] Assemblies => ["Pinyon.Cli"];

    public IEnumerable<byte[]> CreateSeeds()
    {
        var header = new DumpHeader(CreatedAt: 1_800_000_000_000, ["default", "other"]);
        var full = new DumpEntry
        {
            GroupIndex = 1,
            Key = [1],
            ExpiresAt = header.CreatedAt,
            IdleMs = 1000,
            Flags = 2,
            ContentType = "text/plain",
            Tags = ["a", "b"],
            Type = "set",
            Value = new byte[] { 1, 1, 3 },
        };
        yield return Write(header, []);
        yield return Write(header, [full, new DumpEntry { GroupIndex = 0, Key = [2] }]);
        yield return Write(header, [new DumpEntry { GroupIndex = 0, Key = [3], Value = new byte[70_000] }, full]);
    }

    public void Run(byte[] input)
    {
        Check.AllocatesLittle(FixedAllocation, input.Length, () => Rewrite(input, file: null));

        CorrectChecksums(input);
        byte[]? rewritten = null;
        Check.AllocatesLittle(FixedAllocation, input.Length, () => rewritten = Rewrite(input, file: null));
        Check.That((Rewrite(input, File) is null) == (rewritten is null));
        if (rewritten is not null) Check.That(Rewrite(rewritten, file: null)?.SequenceEqual(rewritten) is true);
    }

    // Without correct checksums, almost no mutated record would be decoded.
    private static void CorrectChecksums(Span<byte> dump)
    {
        var checksum = new Crc32();
        for (int start = DumpFormat.Magic.Length + 1; dump.Length >= start + DumpFormat.PrefixBytes; start = 0)
        {
            long end = (long)start + DumpFormat.PrefixBytes
                + BinaryPrimitives.ReadUInt32LittleEndian(dump[(start + 1)..])
                + BinaryPrimitives.ReadUInt32LittleEndian(dump[(start + 5)..]);
            if (end + sizeof(uint) > dump.Length) return;
            checksum.Append(dump[..(int)end]);
            BinaryPrimitives.WriteUInt32LittleEndian(dump[(int)end..], checksum.GetCurrentHashAsUInt32());
            dump = dump[((int)end + sizeof(uint))..];
        }
    }

    // Returns the dump without its large values, or null if the reader rejects it.
    private static byte[]? Rewrite(byte[] dump, SafeFileHandle? file)
    {
        try
        {
            var reader = new DumpReader("The dump", new MemoryStream(dump), file);
            return Write(reader.ReadHeader(), ReadEntries(reader));
        }
        catch (CommandException)
        {
            return null;
        }
    }

    private static IEnumerable<DumpEntry> ReadEntries(DumpReader reader)
    {
        while (reader.ReadEntry() is { } entry) yield return entry;
    }

    private static byte[] Write(DumpHeader header, IEnumerable<DumpEntry> entries)
    {
        var dump = new MemoryStream();
        using var writer = new DumpWriter(dump, header);
        foreach (DumpEntry entry in entries) writer.WriteEntry(entry);
        writer.Complete();
        return dump.ToArray();
    }
}
