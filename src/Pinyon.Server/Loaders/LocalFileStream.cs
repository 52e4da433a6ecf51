using Microsoft.Win32.SafeHandles;
using Pinyon.Server.Files;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>Reads a range of a directory's file, and fails as soon as the file is written.</summary>
/// <param name="file">The file, which the stream closes.</param>
/// <param name="stamp">The stamp of the version to read.</param>
/// <param name="range">The bytes to read.</param>
/// <param name="threads">Runs the calls of the file system, because a slow disk must not block the thread pool.</param>
internal sealed class LocalFileStream(SafeFileHandle file, FileStamp stamp, FileRange range, TaskScheduler threads)
    : ValueStream(range.Length)
{
    // A cancelled read keeps running, so it must not write into the caller's memory.
    private readonly byte[] _buffer = new byte[MemoryBudget.MaxUncountedBytes];

    /// <summary>Runs a blocking call. A cancellation ends the wait for it, even if the disk is stuck.</summary>
    public static Task<T> RunAsync<T>(Func<T> call, TaskScheduler threads, CancellationToken cancellationToken)
    {
        var options = TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously;
        return Task.Factory.StartNew(call, cancellationToken, options, threads).WaitAsync(cancellationToken);
    }

    protected override async ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        Memory<byte> bytes = _buffer.AsMemory(0, Math.Min(destination.Length, _buffer.Length));
        long position = range.Start + Position;
        int count = await RunAsync(() => ReadUnchanged(bytes.Span, position), threads, cancellationToken);
        bytes[..count].CopyTo(destination);
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        file.Dispose();
        base.Dispose(disposing);
    }

    private int ReadUnchanged(Span<byte> bytes, long position)
    {
        int count = RandomAccess.Read(file, bytes, position);
        return count > 0 && FileStamp.Read(file).HasSameContentAs(stamp) ? count : throw new FileChangedException();
    }
}
