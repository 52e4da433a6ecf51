using Microsoft.Win32.SafeHandles;
using Pinyon.Server.Files;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>Reads a range of a directory's file, and fails as soon as the file is written.</summary>
/// <param name="file">The file, which the stream closes.</param>
/// <param name="stamp">The stamp of the version to read.</param>
/// <param name="range">The bytes to read.</param>
internal sealed class LocalFileStream(SafeFileHandle file, FileStamp stamp, FileRange range) : ValueStream(range.Length)
{
    private const int MaxThreads = 32;

    private static readonly DedicatedThreadScheduler Scheduler = new("Pinyon files", MaxThreads);

    /// <summary>Runs a call of the file system outside of the thread pool, which a slow disk must not block.</summary>
    public static Task<T> RunAsync<T>(Func<T> call) => Task.Factory.StartNew(
        call,
        CancellationToken.None,
        TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
        Scheduler);

    protected override ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken) =>
        new(RunAsync(() =>
        {
            int count = RandomAccess.Read(file, destination.Span, range.Start + Position);
            return count > 0 && FileStamp.Read(file).HasSameContentAs(stamp) ? count : throw new FileChangedException();
        }));

    protected override void Dispose(bool disposing)
    {
        file.Dispose();
        base.Dispose(disposing);
    }
}
