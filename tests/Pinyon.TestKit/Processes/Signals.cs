using System.Runtime.InteropServices;

namespace Pinyon.TestKit.Processes;

/// <summary>Sends POSIX signals to a process. Not for the fast tier, which also runs on Windows.</summary>
internal static partial class Signals
{
    private const int Interrupt = 2;
    private const int Kill = 9;
    private const int Terminate = 15;

    // POSIX fixes only the numbers above.
    private static readonly int Continue = OperatingSystem.IsLinux() ? 18 : 19;
    private static readonly int Stop = OperatingSystem.IsLinux() ? 19 : 17;

    /// <summary>Sends SIGINT, like Ctrl-C.</summary>
    public static void SendInterrupt(int pid) => Send(pid, Interrupt);

    public static void SendKill(int pid) => Send(pid, Kill);

    public static void SendTerminate(int pid) => Send(pid, Terminate);

    public static void Freeze(int pid) => Send(pid, Stop);

    public static void Thaw(int pid) => Send(pid, Continue);

    private static void Send(int pid, int signal) => NativeKill(pid, signal).ShouldBe(0);

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int NativeKill(int pid, int signal);
}
