using System.Text;
using System.Text.Unicode;
using Microsoft.Win32.SafeHandles;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Loads values from the regular files in a directory. A key is the file's path relative to that directory, with
/// <c>/</c> as the separator.
/// </summary>
/// <param name="directory">The root directory. Files outside of it are never read.</param>
/// <param name="maxBytes">The maximum size of a file in bytes. Loading a larger file fails.</param>
internal sealed class FileLoader(string directory, long maxBytes)
{
    private const int ReadChunkSize = 1 << 20;

    private readonly string _directory = Path.GetFullPath(directory);

    // Reads the key's file synchronously, on purpose. This method runs on a dedicated loader thread, so a slow disk
    // blocks only that thread, and the read keeps counting towards the group's limit on concurrent loads. On Linux, an
    // asynchronous file read would block a thread pool thread instead.
    public ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken) =>
        ValueTask.FromResult(
            TryResolvePath(key, out string path) ? Load(path, cancellationToken) : LoadResult.NotFound);

    private LoadResult Load(string path, CancellationToken cancellationToken)
    {
        try
        {
            using SafeFileHandle file = Open(path);
            long length = RandomAccess.GetLength(file);
            return length > maxBytes
                ? LoadResult.Failed($"The file has {length} bytes, more than the {maxBytes} allowed.")
                : LoadResult.Found(Read(file, (int)length, cancellationToken));
        }
        catch (Exception exception) when (exception is FileNotFoundException or DirectoryNotFoundException)
        {
            return LoadResult.NotFound;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // Report only the exception's type. Its message contains the local file path, which must not be revealed to
            // other machines.
            return LoadResult.Failed($"The file cannot be read: {exception.GetType().Name}.");
        }
    }

    private static SafeFileHandle Open(string path)
    {
        if (OperatingSystem.IsLinux()) return LinuxFile.OpenRegular(path);
        if (!File.Exists(path)) throw new FileNotFoundException();
        return File.OpenHandle(path, share: FileShare.Read | FileShare.Delete);
    }

    private static byte[] Read(SafeFileHandle file, int length, CancellationToken cancellationToken)
    {
        byte[] bytes = LoadBufferAllocator.Allocate(length, cancellationToken);
        for (int offset = 0, read; offset < length; offset += read)
        {
            cancellationToken.ThrowIfCancellationRequested();
            read = RandomAccess.Read(file, bytes.AsSpan(offset, Math.Min(ReadChunkSize, length - offset)), offset);
            if (read == 0) throw new EndOfStreamException();
        }

        return bytes;
    }

    /// <summary>
    /// Maps a key to a file path under the root directory. Returns false if the key is not a valid relative path, or
    /// could lead outside the directory through <c>..</c> or a symbolic link.
    /// </summary>
    private bool TryResolvePath(CacheKey key, out string path)
    {
        path = _directory;
        if (!Utf8.IsValid(key.Bytes.Span))
        {
            return false;
        }

        string[] parts = Encoding.UTF8.GetString(key.Bytes.Span).Split('/');
        foreach (string part in parts)
        {
            path = Path.Join(path, part);
            if (!IsValidFileName(part) || IsSymbolicLink(path))
            {
                return false;
            }
        }

        return true;
    }

    private static bool IsValidFileName(string part) =>
        part is not ("" or "." or "..") && part.IndexOfAny(Path.GetInvalidFileNameChars()) < 0;

    // Returns true for a symbolic link. The loader refuses links, because they could point outside its root directory.
    private static bool IsSymbolicLink(string path) => new FileInfo(path).LinkTarget is not null;
}
