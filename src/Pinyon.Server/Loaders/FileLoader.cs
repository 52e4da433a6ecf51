using Microsoft.Win32.SafeHandles;
using Pinyon.Server.Files;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Loads values from the regular files in a directory. A key is the file's path relative to that directory, with
/// <c>/</c> as the separator.
/// </summary>
/// <param name="directory">The root directory. Files outside of it are never read.</param>
/// <param name="maxBytes">The maximum size of a cached file in bytes.</param>
/// <param name="groupLifetime">How long the group caches a loaded value, or null for no limit.</param>
/// <param name="time">The clock with which the age of a file is computed.</param>
internal sealed class FileLoader(string directory, long maxBytes, TimeSpan? groupLifetime, TimeProvider time)
    : IOriginLoader, IFileOrigin
{
    // Nothing in a file shows that its writer has finished, so the time since the last write decides:
    //
    //   it was written during the read               read again, and the load fails if that keeps happening
    //   less than MinAge                             not cached
    //   less than SettledAge                         cached for at most a tenth of that time
    //   more                                         cached for the group's lifetime
    //   unknown, because the time is in the future   cached for UnknownAgeLifetime, and then read again
    //
    // The third rule is the heuristic of RFC 9111, section 4.2.2. If a writer pauses, its partial file is replaced
    // soon after it continues, however long the group's lifetime is. An unchanged file is not read again.
    //
    // A large file is never cached, because the nodes' copies have different stamps, so that their slices could not be
    // proved to fit together. Its owner only says that it is large, and the client's node reads its own copy.
    private const int AgePerLifetime = 10;
    private const int MaxReads = 3;
    private const int ReadChunkSize = 1 << 20;
    private const int MaxStreamThreads = 32;
    private const string BeingWritten = "The file is being written. Write a temporary file instead, and rename it.";

    /// <summary>
    /// The age below which a file is not cached. It exceeds the coarsest resolution of file times, two seconds, so any
    /// later write changes the file's <see cref="FileStamp"/>.
    /// </summary>
    private static readonly TimeSpan MinAge = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan SettledAge = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan UnknownAgeLifetime = TimeSpan.FromSeconds(1);

    private readonly string _directory = Path.GetFullPath(directory);

    /// <summary>Reads the large files. Each directory has its own threads, so a stuck disk stops no other.</summary>
    private readonly DedicatedThreadScheduler _streamThreads = new("Pinyon files", MaxStreamThreads);

    /// <summary>The files that count as missing.</summary>
    public NamedFileSet HiddenFiles { get; init; } = new();

    /// <summary>The files that are streamed instead of cached, or null if large files are refused.</summary>
    public FileLimits? LargeFiles { get; init; }

    public string Name => $"file:{directory}";

    public string Identity => $"file:{Path.TrimEndingDirectorySeparator(_directory)}";

    public void Dispose()
    {
        // There is nothing to dispose, because each load opens and closes its own file.
    }

    // Reads the key's file synchronously, on purpose. This method runs on a dedicated loader thread, so a slow disk
    // blocks only that thread, and the read keeps counting towards the group's limit on concurrent loads. On Linux, an
    // asynchronous file read would block a thread pool thread instead.
    public ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken) =>
        ValueTask.FromResult(Load(key, context, cancellationToken));

    public async Task<Stream?> OpenAsync(FileRange range, CancellationToken cancellationToken)
    {
        try
        {
            return await LocalFileStream.RunAsync(() => Open(range), _streamThreads, cancellationToken);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new OriginException(ToFailure(exception));
        }
    }

    private static FileDescription Describe(FileStamp stamp) =>
        new(stamp.Length, IFileOrigin.HashVersion(stamp.Validator)) { SliceLength = FileLimits.MinSliceLength };

    // Reports only the exception's type. Its message contains the local file path, which must not be revealed to other
    // machines.
    private static LoadResult ToFailure(Exception exception) => exception is OriginException known
        ? OriginException.ToResult(known)
        : LoadResult.Failed($"The file cannot be read: {exception.GetType().Name}.");

    private LoadResult Load(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        try
        {
            for (int reads = 0; reads < MaxReads; reads++)
            {
                cancellationToken.ThrowIfCancellationRequested();
                using SafeFileHandle? file = OpenCurrent(key);
                if (file is null)
                {
                    return Directory.Exists(_directory)
                        ? LoadResult.NotFound
                        : LoadResult.Failed("The origin's directory is missing or not accessible.");
                }

                if (TryLoad(key, file, context, cancellationToken) is { } result) return result;
            }

            return LoadResult.Failed(BeingWritten);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return ToFailure(exception);
        }
    }

    private LocalFileStream? Open(FileRange range)
    {
        if (OpenCurrent(range.Key) is not { } file) return null;
        var stamp = FileStamp.Read(file);
        if (Describe(stamp).Version == range.Version) return new LocalFileStream(file, stamp, range, _streamThreads);
        file.Dispose();
        return null;
    }

    // Returns null if the key names no file that may be served.
    private SafeFileHandle? OpenCurrent(CacheKey key)
    {
        // If the file is missing, resolve the key again. Kubernetes updates a ConfigMap by redirecting a link and
        // deleting its old target, which can happen between the two steps of a load.
        string? missing = null;
        int opens = 0;
        while (FilePathResolver.Resolve(_directory, key) is { } path && path != missing)
        {
            SafeFileHandle? file = TryOpen(path);
            bool isCurrent = false;
            try
            {
                if (file is null || HiddenFiles.Contains(file, path))
                {
                    missing = path;
                    continue;
                }

                // A file that was replaced since it was opened can be the previous version of a hidden file.
                string? current = FilePathResolver.Resolve(_directory, key);
                isCurrent = current is not null && NamedFileSet.IsSameFile(file, current);
                if (isCurrent) return file;
                if (++opens == MaxReads) throw new OriginException(LoadResult.Failed(BeingWritten));
            }
            finally
            {
                if (!isCurrent) file?.Dispose();
            }
        }

        return null;
    }

    // Returns null if the file was written during the read.
    private LoadResult? TryLoad(
        CacheKey key, SafeFileHandle file, LoadContext context, CancellationToken cancellationToken)
    {
        var stamp = FileStamp.Read(file);
        if (LargeFiles?.Covers(stamp.Length) is true)
        {
            return LoadResult.Found(Describe(stamp).Encode()) with { Type = EntryType.File, IsCacheable = false };
        }

        if (stamp.Length > maxBytes)
        {
            return LoadResult.Failed($"The file has {stamp.Length} bytes, more than the {maxBytes} allowed.");
        }

        TimeSpan age = time.GetUtcNow().UtcDateTime - stamp.ModifiedAt;
        LoadResult result = stamp.Validator == context.Validator
            ? LoadResult.NotModified
            : Read(file, (int)stamp.Length, context, cancellationToken);

        var stampAfter = FileStamp.Read(file);
        if (!stampAfter.HasSameContentAs(stamp)) return null;
        if (age.Duration() < MinAge || stampAfter != stamp) return result with { IsCacheable = false };

        // A file of unknown age gets no validator, because a write in the same tick would not change its stamp.
        bool isAgeKnown = age > TimeSpan.Zero;
        TimeSpan limit = isAgeKnown ? age / AgePerLifetime : UnknownAgeLifetime;
        bool isLimited = age < SettledAge && limit < (groupLifetime ?? TimeSpan.MaxValue);
        return result with { Validator = isAgeKnown ? stamp.Validator : null, TimeToLive = isLimited ? limit : null };
    }

    // Returns null if the path does not name a regular file.
    private static SafeFileHandle? TryOpen(string path)
    {
        try
        {
            if (OperatingSystem.IsLinux()) return LinuxFile.OpenRegular(path);
            return File.Exists(path) ? File.OpenHandle(path, share: FileShare.Read | FileShare.Delete) : null;
        }
        catch (Exception exception) when (exception is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    private static LoadResult Read(
        SafeFileHandle file, int length, LoadContext context, CancellationToken cancellationToken)
    {
        byte[] bytes = LoadBufferAllocator.Allocate(length, cancellationToken);
        for (int offset = 0, read; offset < length; offset += read)
        {
            cancellationToken.ThrowIfCancellationRequested();
            read = RandomAccess.Read(file, bytes.AsSpan(offset, Math.Min(ReadChunkSize, length - offset)), offset);
            if (read == 0) throw new EndOfStreamException();
            context.ReportProgress?.Invoke();
        }

        return LoadResult.Found(bytes.AsMemory(0, length)) with { PooledArray = LoadBufferAllocator.AsPooled(bytes) };
    }
}
