using System.Runtime.InteropServices;

namespace Pinyon.Server;

/// <summary>Configures <c>malloc</c>, which the TLS library uses. Cache entries do not use it.</summary>
internal static partial class NativeAllocator
{
    private const int MmapThreshold = -3; // M_MMAP_THRESHOLD in glibc
    private const int LargeBlockBytes = 128 << 10;

    /// <summary>
    /// Makes glibc return large blocks to the system when they are freed. By default it keeps them in one arena for
    /// each thread, so that abandoned TLS handshakes occupy several times the memory of the open connections.
    /// </summary>
    public static void ReturnLargeBlocks()
    {
        try
        {
            if (OperatingSystem.IsLinux()) _ = SetOption(MmapThreshold, LargeBlockBytes);
        }
        catch (EntryPointNotFoundException)
        {
            // The C library is musl, which always returns large blocks.
        }
    }

    [LibraryImport("libc", EntryPoint = "mallopt")]
    private static partial int SetOption(int option, int value);
}
