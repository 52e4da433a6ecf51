using System.Runtime.CompilerServices;
using Pinyon.Store;

namespace Pinyon.Configuration;

/// <summary>
/// Divides the memory limit of a container or machine among its uses. Every default limit that depends on the memory
/// limit is defined here.
/// </summary>
internal sealed record MemoryPlan
{
    // The runtime's part and a server's groups are set aside first. The rest is divided as follows:
    //
    //                                       server      embedded node
    //   entries (native memory)             1/2         1/4, at most 256 MB
    //   working memory (managed heap)       the rest    1/4, of which the node can use 3/8, and copies of pages 1/4
    //   L1 cache (managed heap)             -           1/16, at most 64 MB; objects take about twice their size
    //   the application's own heap          -           the rest, about 1/2
    //
    // The working memory is divided further. The limits on connections, calls and keys have fixed shares:
    //
    //   client connections                  1/4 for their buffers, and about 1/10 for their objects
    //   gRPC calls, if there is a port      1/8
    //   buffers of peer connections         1/16
    //   queues of keys, leases and patches  1/8, for four full queues
    //   tracked keys, and watched keys      1/32 each
    //   request memory                      the rest, about 2/5
    //
    // The request memory is the parent MemoryBudget of the budgets for bodies, buffers, collections, messages and the
    // tracking of copies. Their sizes below are maximums, which they reach only while the parent has memory to lend.
    //
    // docs/operate/sizing.md lists the results for common container sizes.

    /// <summary>The least working memory with which a server can receive a value of 5 MB.</summary>
    public const long MinWorkingBytes = 24 * Megabyte;

    /// <summary>The highest value of <see cref="QueueBytes"/>.</summary>
    public const long MaxQueueBytes = 8 * Megabyte;

    /// <summary>The highest value of <see cref="WatermarkBytes"/>.</summary>
    public const long MaxWatermarkBytes = 4 * Megabyte;

    /// <summary>
    /// The highest value of <see cref="LeaseWaiters"/>: a quarter of the loads that may wait on one peer connection.
    /// </summary>
    public const int MaxLeaseWaiters = 4096;

    /// <summary>The highest value of <see cref="PeerBufferBytes"/>.</summary>
    public const long MaxPeerBufferBytes = 64 * Megabyte;

    /// <summary>The highest value of <see cref="RespBufferBytes"/>.</summary>
    public const long MaxRespBufferBytes = 1024 * Megabyte;

    /// <summary>The highest value of <see cref="CollectionHeapBytes"/>.</summary>
    public const long MaxCollectionHeapBytes = 1024 * Megabyte;

    /// <summary>
    /// How often the cluster holds a value that is too short to be streamed: at the client's node, at the owner, and in
    /// a frame to the owner or a replica. A node reserves all copies for its own clients, and holds others' in return.
    /// </summary>
    public const int CopiesPerValue = 3;

    /// <summary>The heap of a group in use: its tables, locks and counters, and two minutes of analysis.</summary>
    public const long BytesPerGroup = 160 * Kilobyte;

    /// <summary>The number of groups whose heap is included in the runtime's part.</summary>
    public const int FreeGroups = 32;

    /// <summary>The memory that a client connection may hold without a reservation, apart from TLS.</summary>
    public const long AllowancePerConnection = BytesPerConnection + ObjectBytesPerConnection;

    private const long Kilobyte = 1 << 10;
    private const long Megabyte = 1 << 20;

    /// <summary>
    /// The lowest heap limit of a server. A smaller heap runs out under load, because the server's permanent objects
    /// and the gaps between large buffers do not shrink with the working memory. The excess over the working memory
    /// comes from the runtime's part, of which about 50 MB are program files that the kernel can page out.
    /// </summary>
    private const long MinHeapBytes = 44 * Megabyte;

    /// <summary>The memory of a client connection for the bytes of its requests and replies.</summary>
    private const long BytesPerConnection = 32 * Kilobyte;

    /// <summary>The memory of a client connection's objects, and of the smallest buffers while it waits.</summary>
    private const long ObjectBytesPerConnection = 12 * Kilobyte;

    /// <summary>The additional memory of a client connection with TLS, which the TLS library allocates.</summary>
    private const long TlsBytesPerConnection = 96 * Kilobyte;

    /// <summary>The memory that the TLS library allocates for a client that announces the largest hello.</summary>
    private const long BytesPerTlsHandshake = 256 * Kilobyte;

    /// <summary>The memory of a gRPC call whose client has stalled: its unread request or unsent response.</summary>
    private const long BytesPerGrpcCall = 64 * Kilobyte;

    /// <summary>The memory of a queued key apart from its bytes: its queue entry and its array header.</summary>
    private const long BytesPerQueuedKey = 128;

    /// <summary>The percentage of the memory limit that the garbage collector regards as a high load.</summary>
    private const long DefaultHighLoadPercent = 90;

    private static readonly Lazy<MemoryPlan> EmbeddedPlan =
        new(static () => ForApplication(ReadProcessLimit(), EntryStore.AvailableBytes));

    /// <summary>The plan of a node that is embedded in this process.</summary>
    public static MemoryPlan Embedded => EmbeddedPlan.Value;

    /// <summary>The plan for a machine so large that every limit has its highest value.</summary>
    public static MemoryPlan Largest { get; } = ForApplication(1L << 40, 1L << 40);

    /// <summary>The memory limit of the container or machine, in bytes.</summary>
    public required long LimitBytes { get; init; }

    /// <summary>The memory budget for the entries of all groups.</summary>
    public required long EntryBytes { get; init; }

    /// <summary>The managed memory for requests, messages, connections and queues.</summary>
    public required long WorkingBytes { get; init; }

    /// <summary>The managed memory of a server's groups, apart from the <see cref="FreeGroups"/>.</summary>
    public long GroupBytes { get; init; }

    /// <summary>Whether the node accepts <see cref="GrpcCalls"/> from clients.</summary>
    public bool HasGrpcPort { get; init; }

    /// <summary>Whether the client ports use TLS.</summary>
    public bool HasClientTls { get; init; }

    /// <summary>The working memory that the limits on connections, calls and keys can use together.</summary>
    public long FixedBytes =>
        (ClientConnections * (AllowancePerConnection + NativeBytesPerConnection))
        + (HasGrpcPort ? GrpcCalls * BytesPerGrpcCall : 0)
        + PeerBufferBytes
        + (4 * QueueBytes)
        + (2 * WatchedKeyBytes);

    /// <summary>The memory that the budgets for large requests, replies and messages share.</summary>
    public long RequestBytes => Math.Max(WorkingBytes - FixedBytes, MinWorkingBytes / 2);

    /// <summary>The limit of a server's managed heap in a container.</summary>
    public long HeapBytes =>
        Math.Max(WorkingBytes - (ClientConnections * NativeBytesPerConnection), MinHeapBytes) + GroupBytes;

    /// <summary>The number of groups that fit beside a server's entries and smallest heap, with a margin.</summary>
    public long MaxGroups => FreeGroups
        + (Math.Max(GetUsableBytes(LimitBytes) - EntryBytes - MinHeapBytes, MinHeapBytes / 8) / BytesPerGroup);

    /// <summary>Whether the entries leave less than <see cref="MinWorkingBytes"/> of the memory limit.</summary>
    public bool IsOvercommitted => EntryBytes > LimitBytes - GetRuntimeBytes(LimitBytes) - (MinWorkingBytes / 2);

    /// <summary>The size of the L1 cache of a <c>HybridCache</c>, and of all typed groups together.</summary>
    public long L1Bytes => Math.Clamp(GetUsableBytes(LimitBytes) / 16, Megabyte, 64 * Megabyte);

    /// <summary>The number of client connections.</summary>
    public int ClientConnections =>
        (int)Math.Min(WorkingBytes / 4 / (BytesPerConnection + NativeBytesPerConnection), 10_000);

    /// <summary>The bytes that one client connection receives before its request has read them.</summary>
    public int ClientReadBufferBytes =>
        (int)Math.Min(((WorkingBytes / 4 / ClientConnections) - NativeBytesPerConnection) / 2, Megabyte);

    /// <summary>The number of concurrent gRPC calls. Even the smallest server has room for two busy clients.</summary>
    public int GrpcCalls => (int)Math.Clamp(WorkingBytes / 8 / BytesPerGrpcCall, 200, 10_000);

    /// <summary>The memory for the large commands and unsent replies of all Redis clients.</summary>
    public long RespBufferBytes => Math.Min(WorkingBytes / 4, MaxRespBufferBytes);

    /// <summary>
    /// The memory for the parts of Redis collections that commands work on. It fits the largest value twice.
    /// </summary>
    public long CollectionHeapBytes => Math.Min((WorkingBytes / 2) + Megabyte, MaxCollectionHeapBytes);

    /// <summary>The total size of the request bodies in flight.</summary>
    public long BodyBytes => Math.Min(WorkingBytes / 4, Math.Max(EntryBytes / 4, 128 * Megabyte));

    /// <summary>The size of the largest request body, and of the largest loaded value.</summary>
    public long MaxBodyBytes => Math.Min(BodyBytes, 64 * Megabyte);

    /// <summary>The size of a procedure's result, which has space for the largest value and its framing.</summary>
    public int MaxProcedureResultBytes => (int)(MaxBodyBytes + (64 * Kilobyte));

    /// <summary>The memory for the locks and buffered writes of all distributed transactions at one owner.</summary>
    public long TransactionBytes => MaxBodyBytes * 3 / 2;

    /// <summary>The memory for the keys and results of all batch requests in flight.</summary>
    public long BatchBytes => BodyBytes / 2;

    /// <summary>The message budget, for large messages between members.</summary>
    public long MessageBytes => Math.Min(WorkingBytes / 8, 128 * Megabyte);

    /// <summary>The bytes of large messages that a member may send before this node has reserved memory.</summary>
    public int PeerWindowBytes => (int)Math.Clamp(WorkingBytes / 128, 256 * Kilobyte, 2 * Megabyte);

    /// <summary>The memory for partial frames and unread replies on all incoming peer connections.</summary>
    public long PeerBufferBytes => Math.Clamp(WorkingBytes / 16, 8 * Megabyte, MaxPeerBufferBytes);

    /// <summary>The number of unfinished TLS handshakes on the peer port.</summary>
    public int PeerTlsHandshakes => (int)(PeerBufferBytes / BytesPerTlsHandshake);

    /// <summary>The total size of other nodes' requests of one kind that are waiting at this node.</summary>
    public long WaitingRequestBytes => Math.Clamp(WorkingBytes / 8, 8 * Megabyte, 256 * Megabyte);

    /// <summary>The total key size of one replication stream, and the memory for load leases or patches.</summary>
    public long QueueBytes => Math.Min(WorkingBytes / 32, MaxQueueBytes);

    /// <summary>The number of keys in one replication stream, and of watched missing keys.</summary>
    public int QueueKeys => (int)(QueueBytes / BytesPerQueuedKey);

    /// <summary>
    /// The memory for one group's records of removed tags and key prefixes (invalidation watermarks), in addition to a
    /// part of the group's own budget.
    /// </summary>
    public long WatermarkBytes => Math.Min(WorkingBytes / 32, MaxWatermarkBytes);

    /// <summary>The memory for the keys that local clients track, and for the keys that members watch.</summary>
    public long WatchedKeyBytes => Math.Min(WorkingBytes / 32, 64 * Megabyte);

    /// <summary>The number of concurrent requests that a server's most limited client port admits.</summary>
    public int AdmittedRequests { get; init; } = int.MaxValue;

    /// <summary>
    /// The number of callers that may wait for the load leases of other callers. They occupy at most half of the
    /// connections or calls, so that they cannot lock out the lease holder whose write they wait for.
    /// </summary>
    public int LeaseWaiters => Math.Min(Math.Min(ClientConnections, AdmittedRequests) / 2, MaxLeaseWaiters);

    private long NativeBytesPerConnection => HasClientTls ? TlsBytesPerConnection : 0;

    /// <summary>Returns the memory limit of this process's container, or else the memory of the machine.</summary>
    public static long ReadProcessLimit()
    {
        // The garbage collector knows the limit on every platform, but reports only a percentage of it.
        long percent = GC.GetConfigurationVariables().GetValueOrDefault("GCHighMemPercent") is long set and > 0
            ? set
            : DefaultHighLoadPercent;
        double limit = GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes * 100.0 / percent;
        return (long)Math.Round(limit / Megabyte) * Megabyte;
    }

    /// <summary>Returns a server's default memory budget for entries.</summary>
    /// <param name="limitBytes">The memory limit of the container or machine.</param>
    /// <param name="availableBytes">The part of the limit that no process uses at present.</param>
    /// <param name="groups">The number of groups that the server declares.</param>
    public static long GetServerEntryBytes(long limitBytes, long availableBytes, int groups = 1)
    {
        long bytes = Math.Min(GetUsableBytes(limitBytes), availableBytes) - GetGroupBytes(groups);
        long entryBytes = groups > FreeGroups ? Math.Min(bytes / 2, bytes - MinHeapBytes) : bytes / 2;
        return Math.Max(entryBytes, 16 * Megabyte);
    }

    /// <summary>Returns the plan of a server, whose working memory is whatever entries and groups leave.</summary>
    public static MemoryPlan ForServer(long limitBytes, long entryBytes, int groups = 1) => new()
    {
        LimitBytes = limitBytes,
        EntryBytes = entryBytes,
        GroupBytes = GetGroupBytes(groups),
        WorkingBytes = Math.Max(GetUsableBytes(limitBytes) - entryBytes - GetGroupBytes(groups), MinWorkingBytes),
    };

    /// <summary>Returns the plan of a node that shares its process with an application.</summary>
    /// <param name="limitBytes">The memory limit of the container or machine.</param>
    /// <param name="availableBytes">The part of the limit that no process uses at present.</param>
    public static MemoryPlan ForApplication(long limitBytes, long availableBytes) => new()
    {
        LimitBytes = limitBytes,
        EntryBytes = Math.Clamp(Math.Min(GetUsableBytes(limitBytes), availableBytes) / 4, 8 * Megabyte, 256 * Megabyte),
        WorkingBytes = Math.Max(GetUsableBytes(limitBytes) / 4, MinWorkingBytes),
    };

    /// <summary>
    /// Returns the part of the request memory that HTTP and gRPC connections may use beyond their fixed shares, such as
    /// for long URLs. It grows if the limit on connections is higher than <see cref="ClientConnections"/>.
    /// </summary>
    public long GetExtraConnectionBytes(int maxConnections) =>
        Math.Max(WorkingBytes / 8, maxConnections * BytesPerConnection / 2);

    /// <summary>
    /// Returns the part of the request memory that tracks copies, on a node with a given budget for entries. Its upper
    /// bound, for about five million keys, limits the time for which a migration or a clear scans the records.
    /// </summary>
    public long GetTrackingBytes(long entryBytes) => Math.Min(Math.Min(entryBytes, WorkingBytes) / 8, 256 * Megabyte);

    /// <summary>Returns the size of the output cache's L1 cache, on a node with a given budget for entries.</summary>
    public long GetPageL1Bytes(long entryBytes) => Math.Min(L1Bytes, entryBytes / 4);

    private static long GetGroupBytes(int groups) => Math.Max(groups - FreeGroups, 0) * BytesPerGroup;

    private static long GetUsableBytes(long limitBytes) => Math.Max(limitBytes - GetRuntimeBytes(limitBytes), 0);

    /// <summary>
    /// Returns the memory for code, thread stacks, page tables and the runtime's own data. A native executable needs
    /// less, because it has no JIT compiler.
    /// </summary>
    private static long GetRuntimeBytes(long limitBytes) =>
        ((RuntimeFeature.IsDynamicCodeCompiled ? 92 : 48) * Megabyte) + (limitBytes / 64);
}
