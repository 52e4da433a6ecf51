using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// A background thread that reads one peer connection at a time. The execution context does not flow to the thread, and
/// an exception on it is passed to a callback.
/// </summary>
/// <remarks>
/// A thread whose connection has been parked or closed waits briefly for another connection. Gossip resumes two
/// connections per second, and creating a thread for each would be a quarter of an idle node's CPU time.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The signal has no wait handle to release.")]
internal sealed class ConnectionThread
{
    /// <summary>
    /// The thread's stack size in bytes. It is enough for parsing, cache lookups and continuations; deeply recursive
    /// work belongs on the thread pool.
    /// </summary>
    private const int StackBytes = 1 << 20;

    /// <summary>How long a thread without a connection waits for another one before it exits.</summary>
    private static readonly TimeSpan SpareTimeout = TimeSpan.FromSeconds(2);

    private static readonly Lock SparesLock = new();

    /// <summary>The threads without a connection. The newest is used first, so that surplus threads exit.</summary>
    private static readonly List<ConnectionThread> Spares = [];

    // Needs no disposal, because its wait handle is never used.
    private readonly ManualResetEventSlim _hasWork = new(initialState: false, spinCount: 0);
    private Work? _work;

    private ConnectionThread(Work work) => _work = work;

    /// <summary>Runs <paramref name="run"/> on a spare or new thread. Throws if no thread can be created.</summary>
    public static void Start(Action run, Action<Exception> onError)
    {
        var work = new Work(run, onError);
        if (TryAssignToSpare(work)) return;
        new Thread(new ConnectionThread(work).Run, StackBytes) { Name = "pinyon peer", IsBackground = true }
            .UnsafeStart();
    }

    private static bool TryAssignToSpare(Work work)
    {
        lock (SparesLock)
        {
            if (Spares is not [.., var spare]) return false;
            Spares.RemoveAt(Spares.Count - 1);
            spare._work = work;
            spare._hasWork.Set();
            return true;
        }
    }

    private void Run()
    {
        do
        {
            RunWork();
        }
        while (WaitForWork());
    }

    private void RunWork()
    {
        Work work = _work!;
        _work = null;
        try
        {
            work.Run();
        }
        catch (Exception exception)
        {
            work.OnError(exception);
        }
    }

    private bool WaitForWork()
    {
        _hasWork.Reset();
        lock (SparesLock) Spares.Add(this);
        if (_hasWork.Wait(SpareTimeout)) return true;

        // Work may have been assigned since the timeout.
        lock (SparesLock) return !Spares.Remove(this);
    }

    private sealed record Work(Action Run, Action<Exception> OnError);
}
