using System.Collections.Concurrent;
using System.ComponentModel;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Pinyon.Scheduling;

/// <summary>Polls sockets with Linux's epoll, at a cost that does not depend on the number of idle sockets.</summary>
/// <remarks>Sockets are edge-triggered in both directions, so their registration never has to change.</remarks>
internal sealed partial class EpollPoller : ISocketPoller
{
    private const int MaxEvents = 256;

    // The constants of the system calls, which are the same on x64 and arm64.
    private const int Interrupted = 4; // EINTR
    private const int CloseOnExec = 0x80000; // EPOLL_CLOEXEC, EFD_CLOEXEC
    private const int AddOperation = 1; // EPOLL_CTL_ADD
    private const uint In = 0x1;
    private const uint Out = 0x4;
    private const uint Failed = 0x8 | 0x10; // EPOLLERR, EPOLLHUP
    private const uint ReadHangUp = 0x2000;
    private const uint EdgeTriggered = 1u << 31;

    // A struct epoll_event is a 32-bit mask and 64 bits of data: here a descriptor and a generation. It is packed on
    // x64, and on arm64 it has 32 bits of padding before the data. These fields count 32-bit words.
    private static readonly int EventWords = RuntimeInformation.ProcessArchitecture is Architecture.X64 ? 3 : 4;
    private static readonly int DataWord = EventWords - 2;

    private readonly ConcurrentDictionary<int, Registration> _registrations = new();
    private readonly uint[] _events = new uint[MaxEvents * EventWords];
    private readonly int _epoll = Check(EpollCreate(CloseOnExec));

    /// <summary>An edge-triggered counter that reports each increment, so it never has to be read.</summary>
    private readonly int _wakeEvent = Check(CreateEvent(0, CloseOnExec));
    private int _eventCount;
    private uint _lastGeneration;

    public EpollPoller() => Register(_wakeEvent, generation: 0, In | EdgeTriggered);

    public static bool IsSupported =>
        OperatingSystem.IsLinux() && RuntimeInformation.ProcessArchitecture is Architecture.X64 or Architecture.Arm64;

    public void Add(Socket socket, ISocketListener listener)
    {
        uint generation = Interlocked.Increment(ref _lastGeneration);
        _registrations[GetDescriptor(socket)] = new Registration(listener, generation);
        Register(GetDescriptor(socket), generation, In | Out | ReadHangUp | EdgeTriggered);
    }

    // Closing the socket ends the kernel's registration.
    public void Remove(Socket socket) => _registrations.TryRemove(GetDescriptor(socket), out _);

    public void Watch(Socket socket, SocketEvents events)
    {
    }

    public int Wait(int timeoutMilliseconds)
    {
        int count = EpollWait(_epoll, _events, MaxEvents, timeoutMilliseconds);
        _eventCount = count < 0 && Marshal.GetLastPInvokeError() == Interrupted ? 0 : Check(count);
        return _eventCount;
    }

    public void NotifyReady()
    {
        for (int i = 0; i < _eventCount * EventWords; i += EventWords)
        {
            // The event may belong to a socket that has just been closed, and whose descriptor is in use again.
            Registration? registration = _registrations.GetValueOrDefault((int)_events[i + DataWord]);
            bool isCurrent = registration?.Generation == _events[i + DataWord + 1];
            if (isCurrent) registration!.Listener.OnReady(ToEvents(_events[i]));
        }
    }

    public void Wake() => _ = SetEvent(_wakeEvent, 1);

    private static SocketEvents ToEvents(uint mask)
    {
        SocketEvents events = SocketEvents.None;
        if ((mask & (In | ReadHangUp | Failed)) != 0) events |= SocketEvents.Readable;
        if ((mask & (Out | Failed)) != 0) events |= SocketEvents.Writable;
        if ((mask & (ReadHangUp | Failed)) != 0) events |= SocketEvents.Ended;
        return events;
    }

    private static int GetDescriptor(Socket socket) => (int)socket.SafeHandle.DangerousGetHandle();

    private static int Check(int result) =>
        result >= 0 ? result : throw new Win32Exception(Marshal.GetLastPInvokeError());

    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    private static partial int EpollCreate(int flags);

    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    private static partial int EpollControl(int epoll, int operation, int descriptor, ReadOnlySpan<uint> epollEvent);

    [LibraryImport("libc", EntryPoint = "epoll_wait", SetLastError = true)]
    private static partial int EpollWait(int epoll, Span<uint> events, int maxEvents, int timeout);

    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    private static partial int CreateEvent(uint initialValue, int flags);

    [LibraryImport("libc", EntryPoint = "eventfd_write")]
    private static partial int SetEvent(int descriptor, ulong value);

    private void Register(int descriptor, uint generation, uint mask)
    {
        Span<uint> epollEvent = stackalloc uint[EventWords];
        epollEvent.Clear();
        epollEvent[0] = mask;
        epollEvent[DataWord] = (uint)descriptor;
        epollEvent[DataWord + 1] = generation;
        Check(EpollControl(_epoll, AddOperation, descriptor, epollEvent));
    }

    private sealed record Registration(ISocketListener Listener, uint Generation);
}
