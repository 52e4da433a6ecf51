using System.Collections.Concurrent;
using System.ComponentModel;
using System.Runtime.InteropServices;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transport;

/// <summary>
/// A thread that waits for the sockets of many connections with Linux's epoll, and runs each ready connection itself. A
/// request therefore costs one read and one write, and no switch between threads.
/// </summary>
/// <remarks>Sockets are edge-triggered in both directions, so their registration never has to change.</remarks>
internal sealed class EpollLoop : IDisposable
{
    private const int MaxEvents = 256;
    private const uint SocketEvents = Libc.EpollIn | Libc.EpollOut | Libc.EpollReadHangUp | Libc.EpollEdgeTriggered;

    // A struct epoll_event is a 32-bit mask and 64 bits of data, of which this class uses the lower half. It is packed
    // on x64, and on arm64 it has 32 bits of padding before the data. These fields count 32-bit words.
    private static readonly int EventWords = RuntimeInformation.ProcessArchitecture is Architecture.X64 ? 3 : 4;
    private static readonly int DataWord = EventWords - 2;

    private readonly ConcurrentDictionary<int, EpollTransport> _transports = new();
    private readonly int _epoll = Check(Libc.EpollCreate(Libc.CloseOnExec));
    private readonly int _stopEvent = Check(Libc.CreateEvent(0, Libc.CloseOnExec));
    private readonly List<ConnectionSignal> _deferred = [];
    private readonly Thread _thread;
    private bool _isDeferring;
    private bool _isDisposed;

    public EpollLoop()
    {
        Watch(_stopEvent, Libc.EpollIn);
        _thread = new Thread(Run) { IsBackground = true, Name = "RESP epoll" };
        _thread.UnsafeStart();
    }

    public static bool IsSupported =>
        OperatingSystem.IsLinux() && RuntimeInformation.ProcessArchitecture is Architecture.X64 or Architecture.Arm64;

    /// <summary>Starts to report the events of a socket to its transport.</summary>
    public void Add(int socket, EpollTransport transport)
    {
        _transports[socket] = transport;
        Watch(socket, SocketEvents);
    }

    /// <summary>Forgets a socket that is about to be closed. Closing it ends the kernel's registration.</summary>
    public void Remove(int socket) => _transports.TryRemove(socket, out _);

    /// <summary>
    /// Promises to set a signal after the other ready connections have run. Returns false on another thread, or if
    /// only one connection is ready.
    /// </summary>
    /// <remarks>
    /// Replies that are sent in a burst cost less than scattered ones, because their receiver is woken less often.
    /// </remarks>
    public bool TryDefer(ConnectionSignal signal)
    {
        if (!_isDeferring || Thread.CurrentThread != _thread) return false;
        _deferred.Add(signal);
        return true;
    }

    /// <summary>Tells the thread to end.</summary>
    public void Dispose()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true)) _ = Libc.SetEvent(_stopEvent, 1);
    }

    private static int Check(int result) =>
        result >= 0 ? result : throw new Win32Exception(Marshal.GetLastPInvokeError());

    private void Watch(int descriptor, uint mask)
    {
        Span<uint> epollEvent = stackalloc uint[EventWords];
        epollEvent.Clear();
        epollEvent[0] = mask;
        epollEvent[DataWord] = (uint)descriptor;
        Check(Libc.EpollControl(_epoll, Libc.EpollAdd, descriptor, epollEvent));
    }

    private void Run()
    {
        uint[] events = new uint[MaxEvents * EventWords];
        var coalescer = new WriteCoalescer();
        bool isRunning = true;
        while (isRunning)
        {
            int count = Libc.EpollWait(_epoll, events, MaxEvents, Timeout.Infinite);
            if (count < 0 && Marshal.GetLastPInvokeError() == Libc.Interrupted) continue;

            // Send the commands that these connections forward to one member in one socket write.
            coalescer.Begin();
            _isDeferring = count > 1;
            isRunning = RunReadyConnections(events.AsSpan(0, Check(count) * EventWords));
            RunDeferredConnections();
            coalescer.Flush();
        }

        _ = Libc.Close(_stopEvent);
        _ = Libc.Close(_epoll);
    }

    private void RunDeferredConnections()
    {
        _isDeferring = false;
        foreach (ConnectionSignal signal in _deferred) signal.SetAndRun();
        _deferred.Clear();
    }

    /// <summary>Runs the connections of one batch of events. Returns false if the loop has been told to end.</summary>
    private bool RunReadyConnections(ReadOnlySpan<uint> events)
    {
        for (int i = 0; i < events.Length; i += EventWords)
        {
            // An event of a socket that has just been closed may reach a new one with the same number. That costs
            // the new connection only a needless read.
            int descriptor = (int)events[i + DataWord];
            if (descriptor == _stopEvent) return false;
            if (_transports.TryGetValue(descriptor, out EpollTransport? transport)) transport.OnReady(events[i]);
        }

        return true;
    }
}
