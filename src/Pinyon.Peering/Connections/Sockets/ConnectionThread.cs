namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// Starts the dedicated background thread that reads one peer connection. The execution context does not flow to the
/// thread, and an exception on it is passed to a callback.
/// </summary>
internal static class ConnectionThread
{
    /// <summary>
    /// The thread's stack size in bytes. It is enough for parsing, cache lookups and continuations; deeply recursive
    /// work belongs on the thread pool.
    /// </summary>
    private const int StackBytes = 1 << 20;

    public static void Start(Action run, Action<Exception> onError)
    {
        var thread = new Thread(Run, StackBytes) { Name = "pinyon peer", IsBackground = true };
        thread.UnsafeStart();

        void Run()
        {
            try
            {
                run();
            }
            catch (Exception exception)
            {
                onError(exception);
            }
        }
    }
}
