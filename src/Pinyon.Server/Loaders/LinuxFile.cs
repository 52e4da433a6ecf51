using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Opens files on Linux without blocking, and distinguishes regular files from pipes, devices and sockets.
/// </summary>
/// <remarks>
/// Opening a named pipe blocks until it has a writer, opening some devices has side effects, and reading from others
/// never ends. .NET has no API that returns a file's type before the file is opened, so this class calls libc directly.
/// </remarks>
internal static partial class LinuxFile
{
    // Constants from fcntl.h, errno.h and linux/stat.h. Their values are the same on x64 and arm64.
    private const int NonBlockingReadFlags = 0x800 | 0x100 | 0x80000; // O_NONBLOCK | O_NOCTTY | O_CLOEXEC
    private const int SetStatusFlags = 4; // F_SETFL
    private const int AtFdCwd = -100;
    private const int AtSymlinkNoFollow = 0x100;
    private const int AtEmptyPath = 0x1000;
    private const uint StatxBasicStats = 0x7FF;
    private const int FileTypeMask = 0xF000;
    private const int RegularFileType = 0x8000;
    private const int NoSuchFile = 2;
    private const int NoSuchDeviceOrAddress = 6;
    private const int NotADirectory = 20;
    private const int NameTooLong = 36;

    /// <summary>Opens a file of any type for reading without blocking, following symbolic links.</summary>
    /// <exception cref="FileNotFoundException">The path does not exist.</exception>
    /// <exception cref="IOException">The file cannot be opened.</exception>
    public static SafeFileHandle Open(string path)
    {
        SafeFileHandle handle = OpenNative(path, NonBlockingReadFlags);
        if (!handle.IsInvalid) return handle;
        int error = Marshal.GetLastPInvokeError();
        handle.Dispose();
        throw CreateException(error);
    }

    /// <summary>
    /// Opens a regular file for reading. Checks the file's type before opening it, so that pipes and devices are never
    /// opened.
    /// </summary>
    /// <exception cref="FileNotFoundException">
    /// The path does not exist or is not a regular file. A symbolic link does not count as a regular file.
    /// </exception>
    /// <exception cref="IOException">The file cannot be opened.</exception>
    public static SafeFileHandle OpenRegular(string path)
    {
        FileId? expected = GetRegularFileId(AtFdCwd, path, AtSymlinkNoFollow) ?? throw new FileNotFoundException();
        SafeFileHandle handle = Open(path);

        // Verify that the opened file is the one that was checked, because the path could have been replaced in
        // between. Then make it blocking, because RandomAccess would ignore the offsets of a non-blocking handle.
        int descriptor = (int)handle.DangerousGetHandle();
        bool isExpected = GetRegularFileId(descriptor, "", AtEmptyPath) == expected;
        if (isExpected && ControlNative(descriptor, SetStatusFlags, argument: 0) == 0) return handle;
        handle.Dispose();
        throw new FileNotFoundException();
    }

    /// <summary>
    /// Returns a text with the device, the inode and the status change time of an open file. Unlike the modification
    /// time, that time cannot be set back.
    /// </summary>
    public static string GetIdentity(SafeFileHandle file)
    {
        FileStatus status = GetStatus((int)file.DangerousGetHandle(), "", AtEmptyPath);
        return $"{status.Device:x}-{status.Inode:x}-{status.ChangeSeconds:x}.{status.ChangeNanoseconds:x}";
    }

    /// <summary>Returns true if a path, whose links are followed, leads to an open regular file.</summary>
    /// <exception cref="IOException">The path does not exist or is not accessible.</exception>
    public static bool IsSameFile(SafeFileHandle file, string path) =>
        GetRegularFileId(AtFdCwd, path, flags: 0) == GetRegularFileId((int)file.DangerousGetHandle(), "", AtEmptyPath);

    /// <summary>Returns the inode and device number of a file, or null if it is not a regular file.</summary>
    private static FileId? GetRegularFileId(int directory, string path, int flags)
    {
        FileStatus status = GetStatus(directory, path, flags);
        return (status.Mode & FileTypeMask) == RegularFileType ? new FileId(status.Inode, status.Device) : null;
    }

    private static FileStatus GetStatus(int directory, string path, int flags)
    {
        if (StatNative(directory, path, flags, StatxBasicStats, out FileStatus status) == 0) return status;
        int error = Marshal.GetLastPInvokeError();
        throw error == NameTooLong ? new FileNotFoundException() : CreateException(error);
    }

    private static IOException CreateException(int error) => error switch
    {
        NoSuchFile or NotADirectory => new FileNotFoundException(),
        NoSuchDeviceOrAddress => new IOException("it is a socket or a device, not a file"),
        _ => new IOException(new Win32Exception(error).Message),
    };

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial SafeFileHandle OpenNative(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ControlNative(int descriptor, int command, int argument);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int StatNative(int directory, string path, int flags, uint mask, out FileStatus status);

    /// <summary>The fields of <c>struct statx</c> that this class uses.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private readonly struct FileStatus
    {
        [FieldOffset(28)] public readonly ushort Mode;
        [FieldOffset(32)] public readonly ulong Inode;
        [FieldOffset(96)] public readonly long ChangeSeconds;
        [FieldOffset(104)] public readonly uint ChangeNanoseconds;
        [FieldOffset(136)] public readonly ulong Device;
    }

    /// <summary>Identifies a file independently of its path.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct FileId(ulong Inode, ulong Device);
}
