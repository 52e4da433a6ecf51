using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Pinyon.TestKit.Hosts;

/// <summary>A network of its own: interfaces, addresses, routes and ports.</summary>
/// <remarks>It ends with the last handle and process that use it, so a killed test leaves nothing behind.</remarks>
internal sealed partial class NetworkNamespace : IDisposable
{
    private const int NewNetwork = 0x4000_0000;

    private readonly SafeFileHandle _handle;

    /// <exception cref="UnauthorizedAccessException">This process may not make one.</exception>
    public NetworkNamespace() => _handle = OnNewThread(() =>
    {
        if (Unshare(NewNetwork) != 0)
        {
            throw new UnauthorizedAccessException(Marshal.GetLastPInvokeErrorMessage());
        }

        return File.OpenHandle("/proc/thread-self/ns/net");
    });

    /// <summary>What <c>ip</c> and <c>nsenter</c> call it.</summary>
    public string Path => $"/proc/{Environment.ProcessId}/fd/{_handle.DangerousGetHandle()}";

    /// <summary>Runs something in this network. What it opens stays there, wherever it is used later.</summary>
    public T Run<T>(Func<T> work) => OnNewThread(() =>
    {
        SetNamespace(_handle, NewNetwork).ShouldBe(0);
        return work();
    });

    public void Dispose() => _handle.Dispose();

    // A thread has a network, and takes it along when it ends.
    private static T OnNewThread<T>(Func<T> work)
    {
        var result = new TaskCompletionSource<T>();
        new Thread(() =>
        {
            try
            {
                result.SetResult(work());
            }
            catch (Exception fault)
            {
                result.SetException(fault);
            }
        }).Start();
        return result.Task.GetAwaiter().GetResult();
    }

    [LibraryImport("libc", EntryPoint = "unshare", SetLastError = true)]
    private static partial int Unshare(int flags);

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    private static partial int SetNamespace(SafeFileHandle handle, int kind);
}
