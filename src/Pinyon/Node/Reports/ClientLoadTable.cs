using System.Runtime.InteropServices;
using Pinyon.Analysis;

namespace Pinyon.Reports;

/// <summary>Counts the requests and bytes of each client in the current and the previous minute.</summary>
/// <remarks>
/// A full table adds its less active half to the rows named <c>*</c>. As in Space-Saving (Metwally et al., 2005), later
/// rows start at the rank of the removed ones, so a client with 1 % of the requests stays whatever the others do.
/// </remarks>
internal sealed class ClientLoadTable(HybridClock clock)
{
    /// <summary>The maximum number of rows for one minute.</summary>
    public const int MaxRows = 256;

    /// <summary>Longer names are shortened.</summary>
    public const int MaxNameLength = 64;

    /// <summary>The name of the row that has the remaining clients of a protocol.</summary>
    public const string Others = "*";

    // No client reaches this count, and the rows of all members can be added without overflow.
    private const long MaxCount = 1L << 44;

    private readonly OrderedLock _lock = new();
    private readonly HashSet<TrackedConnection> _connections = [];
    private Dictionary<(string Protocol, string Name), (ClientUsage Usage, long Rank)> _current = [];
    private ClientLoad[] _previous = [];
    private long _minute = GroupAnalyzer.GetMinuteNumber(clock);
    private long _removedRank;

    /// <summary>Adds up rows by client, and combines all but the <paramref name="count"/> most active ones.</summary>
    public static ClientLoad[] Merge(IEnumerable<ClientLoad> rows, int count)
    {
        return [.. Sum(Sum(rows).Select((row, index) => index < count ? row : row with { Name = Others }))];

        static IEnumerable<ClientLoad> Sum(IEnumerable<ClientLoad> parts) => parts
            .GroupBy(
                row => (row.Protocol, row.Name), row => new ClientUsage(row.Requests, row.BytesReceived, row.BytesSent))
            .Select(client => client.Aggregate((sum, part) => sum + part).ToLoad(client.Key.Protocol, client.Key.Name))
            .OrderBy(row => row.Name is Others)
            .ThenByDescending(row => row.Requests);
    }

    /// <summary>Returns whether the rows that another member has sent are within all bounds.</summary>
    public static bool IsValid(IReadOnlyList<ClientLoad?> rows) => rows.Count <= MaxRows && rows.All(row => row is
    {
        Name.Length: <= MaxNameLength,
        Protocol: "http" or "grpc" or "redis" or "dotnet",
        Requests: >= 0 and <= MaxCount,
        BytesReceived: >= 0 and <= MaxCount,
        BytesSent: >= 0 and <= MaxCount,
    });

    /// <summary>Adds to a client's row. Bytes without a request, such as heartbeats, create no row.</summary>
    public void Record(string protocol, string? name, ClientUsage usage)
    {
        var key = (protocol, name?[..Math.Min(name.Length, MaxNameLength)] ?? Others);
        using (_lock.Enter())
        {
            if (usage.Requests == 0 && !_current.ContainsKey(key)) return;
            AddLocked(key, usage);
            if (_current.Count == MaxRows) ShrinkLocked();
        }
    }

    /// <summary>Polls a connection's own counters until the result is disposed, at no cost to its requests.</summary>
    /// <param name="protocol">The <see cref="ClientLoad.Protocol"/> of the connection.</param>
    /// <param name="getName">Returns the client's current name.</param>
    /// <param name="getTotals">Returns the usage since the connection was opened.</param>
    public IDisposable Track(string protocol, Func<string?> getName, Func<ClientUsage> getTotals)
    {
        var connection = new TrackedConnection(this, protocol, getName, getTotals);
        using (_lock.Enter()) _connections.Add(connection);
        return connection;
    }

    /// <summary>Polls the tracked connections, and starts a new minute if it is due. Call it every second.</summary>
    public void Tick()
    {
        // Take the lock for one connection at a time, because gRPC calls need it too.
        TrackedConnection[] connections;
        using (_lock.Enter()) connections = [.. _connections];
        foreach (TrackedConnection connection in connections)
        {
            using (_lock.Enter())
            {
                if (_connections.Contains(connection)) connection.PollLocked();
            }
        }

        using (_lock.Enter())
        {
            long minute = GroupAnalyzer.GetMinuteNumber(clock);
            if (minute == _minute) return;

            _previous = minute == _minute + 1 ? [.. GetCurrentLocked()] : [];
            _current = [];
            _minute = minute;
            _removedRank = 0;
        }
    }

    /// <summary>Returns the rows of both minutes for this node's report.</summary>
    public ClientLoad[] GetRows()
    {
        Tick();
        using (_lock.Enter()) return Merge([.. _previous, .. GetCurrentLocked()], MaxRows / 2);
    }

    // A socket that accepts both IP versions reports an IPv4 address with this prefix.
    private static string TrimAddress(string name) =>
        name.StartsWith("::ffff:", StringComparison.Ordinal) ? name["::ffff:".Length..] : name;

    private IEnumerable<ClientLoad> GetCurrentLocked() =>
        _current.Select(row => row.Value.Usage.ToLoad(row.Key.Protocol, TrimAddress(row.Key.Name)));

    private void AddLocked((string, string) key, ClientUsage usage)
    {
        ref var row = ref CollectionsMarshal.GetValueRefOrAddDefault(_current, key, out bool exists);
        row.Usage += usage;
        row.Rank = (exists ? row.Rank : _removedRank) + usage.Requests;
    }

    private void ShrinkLocked()
    {
        var named = _current.Where(row => row.Key.Name is not Others);
        foreach (var (key, row) in named.OrderBy(each => each.Value.Rank).Take(MaxRows / 2).ToArray())
        {
            _current.Remove(key);
            _removedRank = row.Rank;
            AddLocked((key.Protocol, Others), row.Usage);
        }
    }

    private sealed class TrackedConnection(
        ClientLoadTable table, string protocol, Func<string?> getName, Func<ClientUsage> getTotals) : IDisposable
    {
        private ClientUsage _recorded;

        public void PollLocked()
        {
            ClientUsage totals = getTotals();
            if (totals == _recorded || totals.Requests == 0) return;
            table.Record(protocol, getName(), totals - _recorded);
            _recorded = totals;
        }

        public void Dispose()
        {
            using (table._lock.Enter())
            {
                if (table._connections.Remove(this)) PollLocked();
            }
        }
    }
}

/// <summary>A client's requests, and the bytes that a node has received from it and sent to it.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ClientUsage(long Requests, long Received, long Sent)
{
    public static ClientUsage operator +(ClientUsage left, ClientUsage right) =>
        new(left.Requests + right.Requests, left.Received + right.Received, left.Sent + right.Sent);

    public static ClientUsage operator -(ClientUsage left, ClientUsage right) =>
        new(left.Requests - right.Requests, left.Received - right.Received, left.Sent - right.Sent);

    public ClientLoad ToLoad(string protocol, string name) =>
        new() { Name = name, Protocol = protocol, Requests = Requests, BytesReceived = Received, BytesSent = Sent };
}
