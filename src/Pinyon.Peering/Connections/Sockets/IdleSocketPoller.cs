using System.Net;
using System.Net.Sockets;

namespace Pinyon.Peering.Connections.Sockets;

/// <summary>Waits on one thread for data on all idle peer connections of this process.</summary>
/// <remarks>
/// The asynchronous socket API cannot do this job: it reports data on the thread pool, which may be blocked, and it
/// slows down all later reads (see <see cref="PollingSocketStream"/>). The poller's thread never reads a connection, so
/// a slow request on one connection cannot delay another. The thread exits when no connection is parked.
/// </remarks>
internal sealed class IdleSocketPoller
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PollingSocketStream, Action> _parked = [];

    // A loopback UDP socket that is connected to itself. Sending a byte interrupts the thread's wait, so that the
    // thread notices a change of the parked streams. Null while no thread is running.
    private Socket? _interrupt;

    public static IdleSocketPoller Shared { get; } = new();

    /// <summary>Calls <paramref name="resume"/> once, when <paramref name="stream"/> is readable or closed.</summary>
    /// <param name="stream">A stream that no thread reads.</param>
    /// <param name="resume">Runs on the poller's thread. Must not block or throw.</param>
    /// <returns>False if the process cannot create the poller's thread or socket.</returns>
    public bool TryPark(PollingSocketStream stream, Action resume)
    {
        lock (_lock)
        {
            try
            {
                _interrupt ??= StartThread();
            }
            catch (Exception exception) when (exception is SocketException or OutOfMemoryException)
            {
                return false;
            }

            return TryInterruptLocked() && _parked.TryAdd(stream, resume);
        }
    }

    /// <summary>Makes the poller release and resume a stream that is being disposed, if the stream is parked.</summary>
    public void OnDisposing(PollingSocketStream stream)
    {
        lock (_lock)
        {
            if (_parked.ContainsKey(stream)) TryInterruptLocked();
        }
    }

    /// <summary>Blocks until the poller is interrupted or some streams are readable or closed.</summary>
    private static IEnumerable<PollingSocketStream> WaitForReady(PollingSocketStream[] streams, Socket interrupt)
    {
        PollingSocketStream[] disposed = Array.FindAll(streams, static stream => stream.IsDisposed);
        if (disposed.Length > 0) return disposed;

        List<Socket> readable = [interrupt, .. streams.Select(static stream => stream.Socket)];
        try
        {
            Socket.Select(readable, null, null, Timeout.InfiniteTimeSpan);
            if (readable.Remove(interrupt)) interrupt.Receive(stackalloc byte[1], SocketFlags.None, out _);
        }
        catch (ObjectDisposedException)
        {
            return []; // The next call finds the stream that has just been disposed.
        }
        catch (SocketException)
        {
            return streams; // Let each connection wait on its own thread for a while.
        }

        return streams.IntersectBy(readable, static stream => stream.Socket);
    }

    private Socket StartThread()
    {
        var interrupt = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
        try
        {
            interrupt.Bind(new IPEndPoint(IPAddress.Loopback, 0));
            interrupt.Connect(interrupt.LocalEndPoint!);
            interrupt.Blocking = false;
            new Thread(() => Run(interrupt)) { Name = "pinyon poller", IsBackground = true }.UnsafeStart();
            return interrupt;
        }
        catch
        {
            interrupt.Dispose();
            throw;
        }
    }

    private bool TryInterruptLocked()
    {
        _interrupt!.Send([0], SocketFlags.None, out SocketError error);
        return error is SocketError.Success;
    }

    private void Run(Socket interrupt)
    {
        using (interrupt)
        {
            while (PollOnce(interrupt))
            {
            }
        }
    }

    /// <summary>Waits for parked streams to become ready, and resumes them. Returns false if none is parked.</summary>
    private bool PollOnce(Socket interrupt)
    {
        PollingSocketStream[] streams;
        lock (_lock)
        {
            if (_parked.Count == 0)
            {
                _interrupt = null;
                return false;
            }

            streams = [.. _parked.Keys];
        }

        foreach (PollingSocketStream stream in WaitForReady(streams, interrupt))
        {
            Action? resume;
            lock (_lock) _parked.Remove(stream, out resume);
            resume!();
        }

        return true;
    }
}
