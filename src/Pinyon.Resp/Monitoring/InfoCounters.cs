using Pinyon.Reports;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Monitoring;

/// <summary>
/// Provides the counters in the Stats section of INFO. CONFIG RESETSTAT only moves their origin, because the node's
/// metrics use the same counters and must not decrease.
/// </summary>
internal sealed class InfoCounters(RespServer server)
{
    /// <summary>The minimum time over which <see cref="MeasureCommandRate"/> averages.</summary>
    private static readonly TimeSpan MinRatePeriod = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new(LockRank.Statistics);
    private volatile Dictionary<string, long> _origins = [];
    private TimeSpan _measuredAt;
    private long _measuredCommands;
    private long _commandRate;

    /// <summary>Returns the counters since the start or the last <see cref="Reset"/>, by their names in INFO.</summary>
    public IEnumerable<(string Name, long Value)> Read() => ReadSinceStart()
        .Select(counter => (counter.Name, Math.Max(counter.Value - _origins.GetValueOrDefault(counter.Name), 0)));

    public void Reset() => _origins = ReadSinceStart().ToDictionary(StringComparer.Ordinal);

    /// <summary>Returns the commands per second since the previous measurement, which needs no timer.</summary>
    public long MeasureCommandRate()
    {
        using (_lock.Enter())
        {
            TimeSpan period = server.Uptime - _measuredAt;
            if (period < MinRatePeriod) return _commandRate;
            long commands = server.Statistics.Commands;
            _commandRate = (long)((commands - _measuredCommands) / period.TotalSeconds);
            _measuredCommands = commands;
            _measuredAt += period;
            return _commandRate;
        }
    }

    private (string Name, long Value)[] ReadSinceStart()
    {
        RespStatistics clients = server.Statistics;
        GroupStatistics[] groups = [.. server.Node.Api.Groups.Statistics];
        var totals = GroupTotals.Sum(groups.Select(group => GroupTotals.From(group)));
        return
        [
            ("total_connections_received", clients.ConnectionsReceived),
            ("total_commands_processed", clients.Commands),
            ("total_net_input_bytes", clients.BytesReceived),
            ("total_net_output_bytes", clients.BytesSent),
            ("rejected_connections", clients.ConnectionsRejected),
            ("expired_keys", groups.Sum(group => group.Store.Expired)),
            ("evicted_keys", totals.Evictions),
            ("evicted_clients", clients.LimitDisconnections),
            ("keyspace_hits", totals.Hits),
            ("keyspace_misses", totals.Reads - totals.Hits),
            ("total_error_replies", clients.ErrorReplies),
            ("pubsub_undelivered_messages", server.Node.Api.Channels.UndeliveredMessages),
        ];
    }
}
