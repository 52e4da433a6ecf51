using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.Reports;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Monitoring;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Tracking;

namespace Pinyon.Resp.Commands;

/// <summary>The reply to one INFO command. It describes this node, not the cluster.</summary>
/// <remarks>
/// Client libraries send INFO in their handshake, so every token may use it. The fields that show what other clients
/// do need the admin permission for the whole node, as the node's other statistics do.
/// </remarks>
internal sealed class InfoReport
{
    /// <summary>The length of a run ID in Redis, in hexadecimal digits.</summary>
    private const int IdLength = 40;

    private static readonly Section[] Sections =
    [
        new("Server", info => info.AddServer()),
        new("Clients", info => info.AddClients()) { ShowsActivity = true },
        new("Memory", info => info.AddMemory()),
        new("Persistence", info => info.AddPersistence()),
        new("Stats", info => info.AddCounters()) { ShowsActivity = true },
        new("Replication", info => info.AddReplication()),
        new("CPU", info => info.AddProcessorTime()) { ShowsActivity = true },
        new("Modules", _ => { }),
        new("Commandstats", info => info.AddCommandTotals()) { ShowsActivity = true, IsDefault = false },
        new("Latencystats", info => info.AddPercentiles()) { ShowsActivity = true, IsDefault = false },
        new("Cluster", info => info.AddCluster()),
        new("Keyspace", info => info.AddKeyspace()),
    ];

    private readonly InfoText _text = new();
    private readonly RespSession _session;
    private readonly RespServer _server;
    private readonly bool _maySeeActivity;
    private MemberReport? _report;

    private InfoReport(RespSession session)
    {
        _session = session;
        _server = session.Server;
        _maySeeActivity = session.Grant?.AllowsNode(RespPermissions.Admin) is true;
    }

    private MemberReport Report => _report ??= _server.Node.Api.Reports.CreateLocalReport();

    /// <summary>Runs INFO. Its arguments are section names, <c>default</c>, <c>all</c> or <c>everything</c>.</summary>
    public static void Write(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        var info = new InfoReport(session);
        foreach (Section section in Sections)
        {
            bool isVisible = info._maySeeActivity || !section.ShowsActivity;
            if (!isVisible || !IsRequested(section, arguments)) continue;
            info._text.BeginSection(section.Title);
            section.AddFields(info);
        }

        reply.WriteVerbatimString(info._text.ToString());
    }

    private static bool IsRequested(Section section, CommandArguments arguments)
    {
        for (int i = 1; i < arguments.Count; i++)
        {
            if (Ascii.EqualsIgnoreCase(arguments[i], section.Title.AsSpan())) return true;
            if (arguments.Is(i, "ALL"u8) || arguments.Is(i, "EVERYTHING"u8)) return true;
            if (section.IsDefault && arguments.Is(i, "DEFAULT"u8)) return true;
        }

        return arguments.Count == 1 && section.IsDefault;
    }

    private void AddServer()
    {
        _text.Add("redis_version", RespServer.RedisVersion);
        _text.Add("pinyon_version", Report.Version);
        _text.Add("pinyon_node", Report.Name);
        _text.Add("redis_mode", _session.IsClusterMode ? "cluster" : "standalone");
        _text.Add("os", RuntimeInformation.OSDescription);
        _text.Add("arch_bits", 8 * IntPtr.Size);
        _text.Add("process_id", Environment.ProcessId);
        _text.Add("run_id", $"{Report.RunId:x}".PadLeft(IdLength, '0'));
        _text.Add("tcp_port", ConfigParameters.GetPort(_session));
        _text.Add("server_time_usec", ServerCommands.GetUnixMicroseconds(_session));
        _text.Add("uptime_in_seconds", (long)_server.Uptime.TotalSeconds);
        _text.Add("uptime_in_days", _server.Uptime.Days);
    }

    private void AddClients()
    {
        _text.Add("connected_clients", _server.Statistics.ConnectedClients);
        _text.Add("maxclients", _server.Options.MaxConnections);
        _text.Add("blocked_clients", 0);
        _text.Add("tracking_clients", _server.Features.GetRequired<ClientTracker>().Statistics.Clients);
    }

    // used_memory covers what maxmemory limits, so that their ratio shows how full the cache is.
    private void AddMemory()
    {
        if (_maySeeActivity)
        {
            _text.AddSize("used_memory", Report.UsedBytes);
            _text.AddSize("used_memory_rss", Report.ProcessBytes);
            _text.AddSize("total_system_memory", Report.MemoryLimitBytes);
            _text.Add("mem_clients_normal", _server.Buffers.UsedBytes);
            _text.Add("used_memory_lua", _server.Features.Get<ScriptEngine>()?.Memory.UsedBytes ?? 0);
            _text.Add("number_of_cached_scripts", _server.Features.Get<ScriptExchange>()?.Cache.Count ?? 0);
        }

        _text.AddSize("maxmemory", _server.Node.Statistics.BudgetBytes);
        _text.Add("maxmemory_policy", ConfigParameters.GetEvictionPolicy(_session));
        _text.Add("mem_allocator", "pinyon");
    }

    private void AddPersistence()
    {
        _text.Add("loading", _server.Node.Api.Health.JoinObstacle is null ? 0 : 1);
        _text.Add("async_loading", 0);
        _text.Add("rdb_bgsave_in_progress", 0);
        _text.Add("aof_enabled", 0);
        _text.Add("aof_rewrite_in_progress", 0);
    }

    private void AddCounters()
    {
        InfoCounters counters = _server.Features.GetRequired<InfoCounters>();
        foreach ((string name, long value) in counters.Read()) _text.Add(name, value);
        _text.Add("instantaneous_ops_per_sec", counters.MeasureCommandRate());

        PubSubService channels = _server.Node.Api.Channels;
        _text.Add("pubsub_channels", channels.Subscriptions.Count(SubscriptionKind.Channel));
        _text.Add("pubsub_patterns", channels.Subscriptions.Count(SubscriptionKind.Pattern));
        _text.Add("pubsubshard_channels", channels.Subscriptions.Count(SubscriptionKind.ShardChannel));

        TrackingStatistics tracking = _server.Features.GetRequired<ClientTracker>().Statistics;
        _text.Add("tracking_total_keys", tracking.Keys);
        _text.Add("tracking_total_items", tracking.Items);
        _text.Add("tracking_total_prefixes", tracking.Prefixes);
    }

    // Pinyon's replicas are not listed, because a client would try to connect to them as Redis replicas.
    private void AddReplication()
    {
        _text.Add("role", "master");
        _text.Add("connected_slaves", 0);
        _text.Add("master_repl_offset", 0);
    }

    private void AddProcessorTime()
    {
        Environment.ProcessCpuUsage usage = Environment.CpuUsage;
        _text.Add("used_cpu_sys", $"{usage.PrivilegedTime.TotalSeconds:F6}");
        _text.Add("used_cpu_user", $"{usage.UserTime.TotalSeconds:F6}");
    }

    private void AddCommandTotals()
    {
        foreach ((Command command, CommandTotals totals) in _server.Features.GetRequired<CommandMonitor>().ReadTotals())
        {
            double mean = (double)totals.Microseconds / Math.Max(totals.Calls, 1);
            _text.Add(
                $"cmdstat_{command.Name}",
                $"calls={totals.Calls},usec={totals.Microseconds},usec_per_call={mean:F2},"
                + $"rejected_calls={totals.Rejections},failed_calls={totals.Failures}");
        }
    }

    private void AddPercentiles()
    {
        foreach ((Command command, CommandTotals totals) in _server.Features.GetRequired<CommandMonitor>().ReadTotals())
        {
            if (totals.Calls == 0) continue;
            _text.Add(
                $"latency_percentiles_usec_{command.Name}",
                $"p50={totals.GetPercentile(50):F3},p99={totals.GetPercentile(99):F3},"
                + $"p99.9={totals.GetPercentile(99.9):F3}");
        }
    }

    private void AddCluster() => _text.Add("cluster_enabled", _session.IsClusterMode ? 1 : 0);

    // The mean time to live is not tracked. Redis also reports 0 while it has no estimate.
    private void AddKeyspace()
    {
        PinyonNode node = _server.Node;
        foreach (int database in node.Api.Databases.InUse)
        {
            string group = node.Api.Databases.GetGroupName(database);
            if (!_maySeeActivity && _session.Grant?.AllowsGroup(group, RespPermissions.Read) is not true) continue;
            if (node.Api.Groups.Find(group)?.Statistics is not { Entries: > 0 } statistics) continue;
            _text.Add(
                $"db{database}", $"keys={statistics.Entries},expires={statistics.Store.ExpiringEntries},avg_ttl=0");
        }
    }

    private sealed record Section(string Title, Action<InfoReport> AddFields)
    {
        /// <summary>Whether INFO without arguments includes the section.</summary>
        public bool IsDefault { get; init; } = true;

        /// <summary>Whether the section needs the admin permission for the whole node.</summary>
        public bool ShowsActivity { get; init; }
    }
}
