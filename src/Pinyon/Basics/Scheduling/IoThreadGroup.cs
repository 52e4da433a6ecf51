namespace Pinyon.Scheduling;

/// <summary>A fixed number of <see cref="IoThread"/>s, which take new connections in turn.</summary>
internal sealed class IoThreadGroup
{
    /// <summary>The largest number of threads in a group. Below it, a group has one for every two processors.</summary>
    public const int MaxThreads = 16;

    private static readonly Lazy<IoThreadGroup> PeerGroup = new(() => new("pinyon peer io"));
    private static readonly Lazy<IoThreadGroup> ClientGroup = new(() => new("pinyon resp io"));

    private readonly IoThread[] _threads;
    private uint _next;

    /// <summary>Starts the threads.</summary>
    /// <param name="name">The name of each thread.</param>
    /// <param name="isPortable">Whether to use <see cref="SelectPoller"/> even where epoll is available.</param>
    public IoThreadGroup(string name, bool isPortable = false)
    {
        Name = name;
        _threads = new IoThread[Math.Min((Environment.ProcessorCount + 1) / 2, MaxThreads)];
        for (int i = 0; i < _threads.Length; i++)
        {
            _threads[i] = new(name, EpollPoller.IsSupported && !isPortable ? new EpollPoller() : new SelectPoller());
        }
    }

    /// <summary>The threads of all peer connections of this process, in both directions.</summary>
    public static IoThreadGroup Peers => PeerGroup.Value;

    /// <summary>The threads of Redis clients. They are separate, so that no client delays a member's ping.</summary>
    public static IoThreadGroup Clients => ClientGroup.Value;

    public string Name { get; }

    public IReadOnlyList<IoThread> Threads => _threads;

    /// <summary>The longest time for which one of the threads has not looked at its sockets.</summary>
    public TimeSpan LongestTurn => _threads.Max(static thread => thread.TurnDuration);

    /// <summary>Returns the thread for a new connection.</summary>
    public IoThread Next() => _threads[Interlocked.Increment(ref _next) % _threads.Length];
}
