using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Pinyon.TestKit.Hosts;

/// <summary>A Linux network namespace, with its own interfaces, addresses, routes and ports.</summary>
/// <remarks>
/// The kernel removes the namespace with its last handle and process, so a killed test leaks nothing.
/// </remarks>
internal sealed partial class NetworkNamespace : IDisposable
{
    private const int NewNetwork = 0x4000_0000;

    private readonly SafeFileHandle _handle;

    /// <summary>Creates a network namespace.</summary>
    /// <exception cref="UnauthorizedAccessException">This process may not create network namespaces.</exception>
    public NetworkNamespace() => _handle = OnNewThread(() =>
    {
        if (Unshare(NewNetwork) != 0)
        {
            throw new UnauthorizedAccessException(Marshal.GetLastPInvokeErrorMessage());
        }

        return File.OpenHandle("/proc/thread-self/ns/net");
    });

    /// <summary>The path that identifies the namespace to <c>ip</c> and <c>nsenter</c>.</summary>
    public string Path => $"/proc/{Environment.ProcessId}/fd/{_handle.DangerousGetHandle()}";

    /// <summary>
    /// Runs a function in this namespace. Sockets that the function opens stay in the namespace, whichever thread uses
    /// them later.
    /// </summary>
    public T Run<T>(Func<T> work) => OnNewThread(() =>
    {
        SetNamespace(_handle, NewNetwork).ShouldBe(0);
        return work();
    });

    public void Dispose() => _handle.Dispose();

    // A network namespace is a property of a thread, so use a temporary thread to leave other threads unaffected.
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
