using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Pinyon.TestKit.Processes;

/// <summary>Sends POSIX signals to a process. Not for the fast tier, which also runs on Windows.</summary>
[SuppressMessage("Interoperability", "CA1416", Justification = "Only the tiers for Linux send signals.")]
internal static class Signals
{
    /// <summary>SIGSTOP, for which .NET has no name. A positive value is the system's own number.</summary>
    private static readonly PosixSignal Stop = (PosixSignal)(OperatingSystem.IsLinux() ? 19 : 17);

    /// <summary>Sends SIGINT, like Ctrl-C.</summary>
    public static void SendInterrupt(int pid) => Send(pid, PosixSignal.SIGINT);

    public static void SendKill(int pid) => Send(pid, PosixSignal.SIGKILL);

    public static void SendTerminate(int pid) => Send(pid, PosixSignal.SIGTERM);

    public static void SendHangUp(int pid) => Send(pid, PosixSignal.SIGHUP);

    public static void Freeze(int pid) => Send(pid, Stop);

    public static void Thaw(int pid) => Send(pid, PosixSignal.SIGCONT);

    private static void Send(int pid, PosixSignal signal)
    {
        using var process = Process.GetProcessById(pid);
        process.Signal(signal).ShouldBeTrue($"the process {pid} should still run");
    }
}
