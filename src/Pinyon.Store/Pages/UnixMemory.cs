using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>Manages virtual memory on Linux and macOS, which commit a page when it is first accessed.</summary>
internal static unsafe partial class UnixMemory
{
    private const int ReadWrite = 1 | 2;
    private const int LinuxPrivateAnonymousNoReserve = 0x02 | 0x20 | 0x4000;
    private const int LinuxDontNeed = 4;
    private const int LinuxHugePage = 14;
    private const int BsdPrivateAnonymous = 0x02 | 0x1000;
    private const int BsdFree = 5;

    /// <summary>Reserves addresses, and returns the first one, or null on failure.</summary>
    public static void* Reserve(nuint length)
    {
        int flags = OperatingSystem.IsLinux() ? LinuxPrivateAnonymousNoReserve : BsdPrivateAnonymous;
        void* start = Map(null, length, ReadWrite, flags, -1, 0);
        return start == (void*)-1 ? null : start;
    }

    /// <summary>Gives up physical pages. Linux takes them at once, and macOS when it needs memory.</summary>
    public static void Discard(void* address, nuint length) =>
        _ = Advise(address, length, OperatingSystem.IsLinux() ? LinuxDontNeed : BsdFree);

    public static void PreferHugePages(void* address, nuint length) => _ = Advise(address, length, LinuxHugePage);

    public static bool Release(void* address, nuint length) => Unmap(address, length) == 0;

    [LibraryImport("libc", EntryPoint = "mmap", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial void* Map(void* address, nuint length, int protection, int flags, int file, nint offset);

    [LibraryImport("libc", EntryPoint = "munmap", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Unmap(void* address, nuint length);

    [LibraryImport("libc", EntryPoint = "madvise", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Advise(void* address, nuint length, int advice);
}
