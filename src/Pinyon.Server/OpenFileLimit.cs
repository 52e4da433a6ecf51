using System.Runtime.InteropServices;

namespace Pinyon.Server;

/// <summary>
/// Raises the process's soft limit on open files to the hard limit. The .NET runtime normally does this at startup, but
/// native AOT executables do not.
/// </summary>
internal static partial class OpenFileLimit
{
    private const int OpenFiles = 7; // RLIMIT_NOFILE on Linux

    /// <summary>
    /// Raises the soft limit on open files to the hard limit. Does nothing on systems other than Linux, or if the
    /// system call fails.
    /// </summary>
    public static void Raise()
    {
        if (!OperatingSystem.IsLinux() || GetLimit(OpenFiles, out Limits limits) != 0) return;
        limits.Soft = limits.Hard;
        _ = SetLimit(OpenFiles, limits);
    }

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, out Limits limits);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    private static partial int SetLimit(int resource, in Limits limits);

    /// <summary>The native <c>struct rlimit</c>, with the soft and hard limits of a resource.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Limits
    {
        public nuint Soft;
        public nuint Hard;
    }
}
