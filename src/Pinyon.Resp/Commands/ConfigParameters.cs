using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using Pinyon.FrontEnds;
using Pinyon.KeyEvents;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Monitoring;
using Pinyon.Resp.Tracking;

namespace Pinyon.Resp.Commands;

/// <summary>The table of the parameters that CONFIG can read and set.</summary>
internal static class ConfigParameters
{
    private const string NoPersistence = "Pinyon does not write entries to disk";
    private const string NoReplicaReads = "clients do not connect to replicas in Pinyon";

    public static IReadOnlyList<ConfigParameter> All { get; } =
    [
        // The parameters that can be changed while the node runs. Applications turn on notifications at their start.
        new("notify-keyspace-events", session => $"{session.Server.Node.Api.KeyEvents.Notifier.Classes}", PrepareEvents)
        {
            Permission = RespPermissions.Write,
        },
        Number("tracking-table-max-keys", min: 0, long.MaxValue,
            session => session.Server.Features.GetRequired<ClientTracker>().MaxKeys,
            (session, value) => session.Server.Features.GetRequired<ClientTracker>().MaxKeys = value),
        Number("slowlog-log-slower-than", min: -1, long.MaxValue,
            session => GetMonitor(session).SlowLog.ThresholdMicroseconds,
            (session, value) => GetMonitor(session).SlowLog.ThresholdMicroseconds = value),
        Number("slowlog-max-len", min: 0, SlowLog.MaxCapacity,
            session => GetMonitor(session).SlowLog.Capacity,
            (session, value) => GetMonitor(session).SlowLog.SetCapacity((int)value)),

        // The parameters that follow from the node's configuration.
        Fixed("maxmemory", session => $"{session.Server.Node.Statistics.BudgetBytes}", Restart("--memory")),
        Fixed("maxmemory-policy", GetEvictionPolicy, Restart("--eviction-scope and --eviction")),
        Fixed("maxclients", session => $"{session.Server.Options.MaxConnections}", Restart("--max-connections")),
        Fixed("port", session => $"{GetPort(session)}", Restart("--resp")),
        Fixed("cluster-enabled", session => session.IsClusterMode ? "yes" : "no", Restart("--resp-cluster")),
        Fixed("databases", _ => $"{DatabaseTable.Count}", "the number of databases is fixed"),
        Fixed("timeout", _ => "0", "Pinyon never closes an idle connection"),
        Fixed("save", _ => "", NoPersistence),
        Fixed("appendonly", _ => "no", NoPersistence),
        Fixed("replica-read-only", _ => "yes", NoReplicaReads),
        Fixed("slave-read-only", _ => "yes", NoReplicaReads),

        // Tools raise this limit as a precaution. It remains the value of --max-body.
        new("proto-max-bulk-len",
            session => $"{session.Server.Options.MaxCommandBytes}", (_, _) => ConfigChange.Ignored),

        // The parameters that tune internals of Redis. Tools and test suites set them and read them back.
        Unused("hash-max-listpack-entries", 128),
        Unused("hash-max-listpack-value", 64),
        Unused("hash-max-ziplist-entries", 128),
        Unused("hash-max-ziplist-value", 64),
        Unused("latency-monitor-threshold", 0),
        Unused("list-compress-depth", 0),
        Unused("list-max-listpack-size", -2),
        Unused("list-max-ziplist-size", -2),
        Unused("lua-time-limit", 5000),
        Unused("set-max-intset-entries", 512),
        Unused("zset-max-listpack-entries", 128),
        Unused("zset-max-listpack-value", 64),
        Unused("zset-max-ziplist-entries", 128),
        Unused("zset-max-ziplist-value", 64),
    ];

    /// <summary>Returns the name that Redis would give the eviction policy of a session's database.</summary>
    public static string GetEvictionPolicy(RespSession session)
    {
        // A database that is not in use yet will inherit the policy of database 0.
        PinyonNode node = session.Server.Node;
        CacheGroup group = node.Api.Groups.Find(session.GroupName) ?? node.GetGroup(PinyonNodeOptions.DefaultGroup);
        return MaxMemoryPolicy.GetName(group.Api.Options);
    }

    /// <summary>Returns the port on which a session's connection was accepted.</summary>
    public static int GetPort(RespSession session) => (session.LocalEndPoint as IPEndPoint)?.Port ?? 0;

    private static CommandMonitor GetMonitor(RespSession session) =>
        session.Server.Features.GetRequired<CommandMonitor>();

    private static ConfigChange PrepareEvents(RespSession session, string text) =>
        KeyspaceEventClasses.TryParse(text, out KeyspaceEventClasses classes)
            ? new ConfigChange(Refusal: null, () => session.Server.Node.Api.KeyEvents.Notifier.ConfigureAsync(classes))
            : ConfigChange.Refuse(KeyspaceEventClasses.InvalidText);

    private static string Restart(string flags) => $"restart the node with {flags} to change it";

    // Setting the current value succeeds, so that a client can insist on a configuration that the node already has.
    private static ConfigParameter Fixed(string name, Func<RespSession, string> read, string advice) =>
        new(name, read, (session, text) => text.Equals(read(session), StringComparison.OrdinalIgnoreCase)
            ? ConfigChange.Ignored
            : ConfigChange.Refuse($"can't set immutable config; {advice}"));

    private static ConfigParameter Unused(string name, long initial) => Number(name, long.MinValue, long.MaxValue,
        session => session.Server.Features.GetOrAdd<ConfigValues>().ByName.GetValueOrDefault(name, initial),
        (session, value) => session.Server.Features.GetOrAdd<ConfigValues>().ByName[name] = value);

    private static ConfigParameter Number(
        string name, long min, long max, Func<RespSession, long> read, Action<RespSession, long> write)
    {
        return new ConfigParameter(name, session => $"{read(session)}", Prepare);

        ConfigChange Prepare(RespSession session, string text)
        {
            if (!long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long value))
            {
                return ConfigChange.Refuse("argument couldn't be parsed into an integer");
            }

            return value >= min && value <= max
                ? ConfigChange.Accept(() => write(session, value))
                : ConfigChange.Refuse($"argument must be between {min} and {max} inclusive");
        }
    }
}

/// <summary>One parameter of CONFIG GET and CONFIG SET.</summary>
/// <param name="Name">The parameter's name in Redis.</param>
/// <param name="Read">Returns the value for a session, which can depend on its port and database.</param>
/// <param name="Prepare">Checks a new value without setting it.</param>
internal sealed record ConfigParameter(
    string Name, Func<RespSession, string> Read, Func<RespSession, string, ConfigChange> Prepare)
{
    /// <summary>The permission for the whole node that a client needs to set the parameter.</summary>
    public RespPermissions Permission { get; init; } = RespPermissions.Admin;
}

/// <summary>A checked new value of a parameter: the reason why it is refused, or the action that sets it.</summary>
internal sealed record ConfigChange(string? Refusal, Func<Task>? ApplyAsync)
{
    /// <summary>A value that is accepted and changes nothing.</summary>
    public static ConfigChange Ignored { get; } = new(Refusal: null, ApplyAsync: null);

    public static ConfigChange Accept(Action apply) => new(Refusal: null, () =>
    {
        apply();
        return Task.CompletedTask;
    });

    public static ConfigChange Refuse(string reason) => new(reason, ApplyAsync: null);
}

/// <summary>The values that clients have set for parameters without an effect. A feature of the server.</summary>
internal sealed class ConfigValues
{
    public ConcurrentDictionary<string, long> ByName { get; } = new(StringComparer.Ordinal);
}

/// <summary>Describes a group's eviction in the terms of Redis's <c>maxmemory-policy</c> setting.</summary>
internal static class MaxMemoryPolicy
{
    /// <summary>Returns the name of the Redis policy that is closest to a group's eviction scope and policy.</summary>
    public static string GetName(GroupOptions options)
    {
        string order = options.Eviction is EvictionPolicyKind.Lru or EvictionPolicyKind.MidpointLru ? "lru" : "lfu";
        return options.EvictionScope switch
        {
            EvictionScope.None => "noeviction",
            EvictionScope.Volatile => $"volatile-{order}",
            _ => $"allkeys-{order}",
        };
    }
}
