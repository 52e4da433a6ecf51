using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Pinyon.Server.Loaders;

/// <summary>The metadata of a file that differs after the file was modified or replaced.</summary>
/// <param name="Length">The size of the file in bytes.</param>
/// <param name="ModifiedAt">The time of the last write, in UTC.</param>
/// <param name="Identity">Tells apart files that have the same size and time, as far as the system allows.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct FileStamp(long Length, DateTime ModifiedAt, string Identity)
{
    /// <summary>The stamp as a <see cref="LoadResult.Validator"/>.</summary>
    public string Validator => $"{Length:x}-{ModifiedAt.Ticks:x}-{Identity}";

    public static FileStamp Read(SafeFileHandle file) => new(
        RandomAccess.GetLength(file),
        File.GetLastWriteTimeUtc(file),
        OperatingSystem.IsLinux() ? LinuxFile.GetIdentity(file) : $"{File.GetCreationTimeUtc(file).Ticks:x}");

    /// <summary>
    /// Returns whether an open file has not been written since it had another stamp. A rename that replaces it changes
    /// only its identity.
    /// </summary>
    public bool HasSameContentAs(FileStamp earlier) => Length == earlier.Length && ModifiedAt == earlier.ModifiedAt;
}
