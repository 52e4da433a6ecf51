using System.Text;
using System.Text.Unicode;

namespace Pinyon.Server.Loaders;

/// <summary>Maps keys to paths without symbolic links inside one directory.</summary>
internal static class FilePathResolver
{
    /// <summary>The number of links after which a path counts as a loop, as on Linux.</summary>
    private const int MaxLinks = 40;

    private static readonly char[] Separators = [Path.DirectorySeparatorChar, Path.AltDirectorySeparatorChar];

    /// <summary>
    /// Returns the path for a key. Returns null if the key is not a plain relative path, or if one of its parts is a
    /// link whose final target is outside the directory.
    /// </summary>
    /// <param name="directory">An absolute path. It may contain links, whose targets may change between calls.</param>
    /// <param name="key">A path relative to <paramref name="directory"/>, with <c>/</c> as the separator.</param>
    public static string? Resolve(string directory, CacheKey key)
    {
        if (!Utf8.IsValid(key.Bytes.Span)) return null;

        int links = 0;
        if (Follow(directory, directory, ref links) is not { } root) return null;

        string? path = root;
        foreach (string part in Encoding.UTF8.GetString(key.Bytes.Span).Split('/'))
        {
            path = IsValidFileName(part) ? Follow(path, part, ref links) : null;
            if (path is null || !IsWithin(root, path)) return null;
        }

        return path;
    }

    /// <summary>Returns true if following the links of a path yields a result of <see cref="Resolve"/>.</summary>
    public static bool LeadsTo(string path, string resolvedPath)
    {
        int links = 0;
        StringComparer names = OperatingSystem.IsLinux() ? StringComparer.Ordinal : StringComparer.OrdinalIgnoreCase;
        return File.Exists(path) && names.Equals(Follow(Environment.CurrentDirectory, path, ref links), resolvedPath);
    }

    // Resolves a path as the operating system would, starting in a directory whose own path has no links. A ".." must
    // be applied after the links before it, so Path.GetFullPath and ResolveLinkTarget cannot do this.
    private static string? Follow(string directory, string path, ref int links)
    {
        string pathRoot = Path.GetPathRoot(path) ?? "";
        string? current = pathRoot.Length > 0 ? Path.GetFullPath(pathRoot, directory) : directory;
        foreach (string part in path[pathRoot.Length..].Split(Separators, StringSplitOptions.RemoveEmptyEntries))
        {
            string next = Path.GetFullPath(Path.Join(current, part));
            if (new FileInfo(next).LinkTarget is not { } target) current = next;
            else current = ++links <= MaxLinks ? Follow(current, target, ref links) : null;
            if (current is null) return null;
        }

        return current;
    }

    private static bool IsValidFileName(string part) =>
        part is not ("" or "." or "..") && part.IndexOfAny(Path.GetInvalidFileNameChars()) < 0;

    private static bool IsWithin(string directory, string path) =>
        WithSeparator(path).StartsWith(WithSeparator(directory), StringComparison.Ordinal);

    private static string WithSeparator(string path) =>
        Path.EndsInDirectorySeparator(path) ? path : path + Path.DirectorySeparatorChar;
}
