using System.Net.Sockets;

namespace Pinyon.Scheduling;

/// <summary>
/// Finds the ready sockets of an <see cref="IoThread"/>. Only that thread calls <see cref="Wait"/> and
/// <see cref="NotifyReady"/>; the other methods are thread-safe.
/// </summary>
/// <remarks>
/// The asynchronous socket API cannot do this job, because it reports readiness on the thread pool. A listener is told
/// about changes, so it must read or write until the socket would block, and then call <see cref="Watch"/>. It can also
/// be told when nothing has changed.
/// </remarks>
internal interface ISocketPoller
{
    /// <summary>Starts to report a non-blocking socket's events, including the data that has already arrived.</summary>
    void Add(Socket socket, ISocketListener listener);

    /// <summary>Forgets a socket that is about to be closed.</summary>
    void Remove(Socket socket);

    /// <summary>Asks for one notification when a socket that would block has become readable or writable.</summary>
    void Watch(Socket socket, SocketEvents events);

    /// <summary>Collects the ready sockets, and returns their number.</summary>
    /// <param name="timeoutMilliseconds">The longest wait for a socket or <see cref="Wake"/>, or -1 for any.</param>
    int Wait(int timeoutMilliseconds);

    /// <summary>Calls the listeners of the sockets that <see cref="Wait"/> has collected.</summary>
    void NotifyReady();

    /// <summary>Ends the current or next <see cref="Wait"/>.</summary>
    void Wake();
}

/// <summary>A connection whose socket an <see cref="ISocketPoller"/> watches.</summary>
internal interface ISocketListener
{
    /// <summary>Runs on the socket's <see cref="IoThread"/>. Must be brief, and must not throw.</summary>
    void OnReady(SocketEvents events);
}

[Flags]
internal enum SocketEvents
{
    None = 0,
    Readable = 1,
    Writable = 2,

    /// <summary>The input ends after the bytes that have arrived. No further event announces that end.</summary>
    Ended = 4,
}
