using System.Collections.Immutable;
using Microsoft.Win32.SafeHandles;

namespace Pinyon.Server.Loaders;

/// <summary>The files that the configuration names or has named, which no file origin may serve.</summary>
/// <remarks>
/// Files are compared by identity, so links and other spellings of a path make no difference. Each comparison reads the
/// identities again, because a secret is rotated by replacing its file. A path is never removed, because a secret can
/// stay valid after a reload has dropped it.
/// </remarks>
internal sealed class NamedFileSet
{
    private ImmutableHashSet<string> _paths = [];

    public void Add(params IEnumerable<string> paths) =>
        ImmutableInterlocked.Update(ref _paths, known => known.Union(paths));

    /// <summary>Returns true if one of the paths leads to an open file, or to its place, now.</summary>
    /// <param name="file">The open file.</param>
    /// <param name="resolvedPath">The file's path without links, which no write or replacement changes.</param>
    public bool Contains(SafeFileHandle file, string resolvedPath) => Volatile.Read(ref _paths)
        .Any(path => IsSameFile(file, path) || FilePathResolver.LeadsTo(path, resolvedPath));

    /// <summary>Returns true if a path, whose links are followed, leads to an open file.</summary>
    public static bool IsSameFile(SafeFileHandle file, string path)
    {
        try
        {
            string full = Path.GetFullPath(path);
            if (!File.Exists(full)) return false;
            if (OperatingSystem.IsLinux()) return LinuxFile.IsSameFile(file, full);

            // .NET does not expose the identity of a file. All names of one file have the same size and times.
            return (File.ResolveLinkTarget(full, returnFinalTarget: true) ?? new FileInfo(full)) is FileInfo target
                && target.Length == RandomAccess.GetLength(file)
                && target.LastWriteTimeUtc == File.GetLastWriteTimeUtc(file)
                && target.CreationTimeUtc == File.GetCreationTimeUtc(file);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return false;
        }
    }
}
