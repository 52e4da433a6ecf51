using System.IO.MemoryMappedFiles;

namespace Pinyon.Stress.Tests.Typed;

/// <summary>A database of one number for each row, in a file that a test and its processes map into memory.</summary>
internal sealed class RowTable : IDisposable
{
    public const int RowCount = 24;

    private readonly MemoryMappedViewAccessor _numbers;

    public RowTable(string path)
    {
        using var stream = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite);
        using var file = MemoryMappedFile.CreateFromFile(
            stream,
            mapName: null,
            RowCount * sizeof(long),
            MemoryMappedFileAccess.ReadWrite,
            HandleInheritability.None,
            leaveOpen: true);
        _numbers = file.CreateViewAccessor();
    }

    public long this[int id]
    {
        get => _numbers.ReadInt64(id * sizeof(long));
        set => _numbers.Write(id * sizeof(long), value);
    }

    public void Dispose() => _numbers.Dispose();
}

/// <summary>The cached object. Each write of a row increases its number, and every fourth deletes it.</summary>
internal sealed record Row(int Id, long Number)
{
    /// <summary>Returns the number of the last write up to a given one that has deleted its row.</summary>
    public static long GetLastDeletion(long number) => number - (number % 4);

    public static bool IsDeletion(long number) => GetLastDeletion(number) == number;
}
