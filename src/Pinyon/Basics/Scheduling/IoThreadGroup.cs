namespace Pinyon.Scheduling;

/// <summary>A fixed number of <see cref="IoThread"/>s, which take new connections in turn.</summary>
internal sealed class IoThreadGroup
{
    /// <summary>The most threads for peers or Redis clients. Below it, there is one for every two processors.</summary>
    public const int MaxThreads = 16;

    /// <summary>The most threads for HTTP clients. Below it, there is one for each processor.</summary>
    private const int MaxHttpThreads = 64;

    private static readonly Lazy<IoThreadGroup> PeerGroup = new(() => new("pinyon peer io"));
    private static readonly Lazy<IoThreadGroup> ClientGroup = new(() => new("pinyon resp io"));
    private static readonly Lazy<IoThreadGroup> HttpGroup =
        new(() => new("pinyon http io", Math.Min(Environment.ProcessorCount, MaxHttpThreads), isPortable: false));

    private readonly IoThread[] _threads;
    private uint _next;

    /// <summary>Starts the threads.</summary>
    /// <param name="name">The name of each thread.</param>
    /// <param name="isPortable">Whether to use <see cref="SelectPoller"/> even where epoll is available.</param>
    public IoThreadGroup(string name, bool isPortable = false)
        : this(name, Math.Min((Environment.ProcessorCount + 1) / 2, MaxThreads), isPortable)
    {
    }

    private IoThreadGroup(string name, int count, bool isPortable)
    {
        Name = name;
        _threads = new IoThread[count];
        for (int i = 0; i < _threads.Length; i++)
        {
            _threads[i] = new(name, EpollPoller.IsSupported && !isPortable ? new EpollPoller() : new SelectPoller());
        }
    }

    /// <summary>The threads of all peer connections of this process, in both directions.</summary>
    public static IoThreadGroup Peers => PeerGroup.Value;

    /// <summary>The threads of Redis clients. They are separate, so that no client delays a member's ping.</summary>
    public static IoThreadGroup Clients => ClientGroup.Value;

    /// <summary>The threads of a server's HTTP clients, whose requests take much longer to parse.</summary>
    public static IoThreadGroup Http => HttpGroup.Value;

    public string Name { get; }

    public IReadOnlyList<IoThread> Threads => _threads;

    /// <summary>The longest time for which one of the threads has not looked at its sockets.</summary>
    public TimeSpan LongestTurn => _threads.Max(static thread => thread.TurnDuration);

    /// <summary>Returns the thread for a new connection.</summary>
    public IoThread Next() => _threads[Interlocked.Increment(ref _next) % _threads.Length];
}
