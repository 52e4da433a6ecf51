using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>Manages virtual memory on Windows, where a page must be committed before it is read or written.</summary>
internal static unsafe partial class WindowsMemory
{
    private const uint MemCommit = 0x1000;
    private const uint MemReserve = 0x2000;
    private const uint MemRelease = 0x8000;
    private const uint MemReset = 0x80000;
    private const uint PageReadWrite = 4;

    /// <summary>Reserves addresses, and returns the first one, or null on failure.</summary>
    public static void* Reserve(nuint length) => VirtualAlloc(null, length, MemReserve, PageReadWrite);

    public static bool TryCommit(void* address, nuint length) =>
        VirtualAlloc(address, length, MemCommit, PageReadWrite) is not null;

    /// <summary>Gives up physical pages. Unlike after MEM_DECOMMIT, a lock-free reader can still read them.</summary>
    public static void Discard(void* address, nuint length)
    {
        _ = VirtualAlloc(address, length, MemReset, PageReadWrite);

        // Unlocking pages that are not locked reports an error, and removes them from the working set.
        _ = VirtualUnlock(address, length);
    }

    public static bool Release(void* address) => VirtualFree(address, 0, MemRelease) != 0;

    [LibraryImport("kernel32", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial void* VirtualAlloc(void* address, nuint length, uint type, uint protection);

    [LibraryImport("kernel32", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial int VirtualFree(void* address, nuint length, uint type);

    [LibraryImport("kernel32", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial int VirtualUnlock(void* address, nuint length);
}
