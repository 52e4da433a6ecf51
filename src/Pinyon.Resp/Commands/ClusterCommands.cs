using System.Text;
using Pinyon.FrontEnds;
using Pinyon.Resp.Cluster;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>The commands with which cluster-aware clients find the node for each slot.</summary>
internal static class ClusterCommands
{
    /// <summary>The error by which clients recognize a standalone server.</summary>
    private const string NotInClusterMode = "ERR This instance has cluster support disabled";

    /// <summary>The configuration epoch of every node. Members agree on owners without epochs.</summary>
    private const int Epoch = 1;

    private const CommandFlags Query = CommandFlags.Loading | CommandFlags.Stale;
    private const CommandFlags Switch = Query | CommandFlags.Fast;

    public static Command[] Rows { get; } =
    [
        MapRow("cluster|info", "Returns the state and size of the cluster.", WriteInfo),
        MapRow("cluster|nodes", "Returns the nodes and their slots as text.", WriteNodes),
        MapRow("cluster|shards", "Returns the slots of each node.", WriteShards),
        new AsyncSessionCommand("cluster|slots", 2, Query, "Returns the node for each range of slots.", SlotsAsync),
        Row("cluster|keyslot", 3, Query, "Returns the slot of a key.", GetKeySlot),
        Row("cluster|myid", 2, Query, "Returns the ID of this node.", GetId),
        Row("asking", 1, Switch, "Does nothing: a node never answers ASK.", Accept),
        Row("readonly", 1, Switch, "Does nothing: clients do not read from replicas.", Accept),
        Row("readwrite", 1, Switch, "Does nothing: clients do not read from replicas.", Accept),
    ];

    /// <summary>Returns the current slot map, after checking which members clients can use.</summary>
    public static async Task<SlotMap> GetMapAsync(RespSession session)
    {
        await session.Server.Node.Api.RedisCluster.RefreshAsync().WaitAsync(session.Closed);
        return GetMap(session);
    }

    private static SlotMap GetMap(RespSession session) =>
        new(session.Server.Node);

    private static SessionCommand Row(
        string name, int arity, CommandFlags flags, string summary, SessionHandler handler) =>
        new(name, arity, flags, summary, (session, arguments, reply) =>
        {
            if (IsAllowed(session, reply)) handler(session, arguments, reply);
        });

    private static AsyncSessionCommand MapRow(string name, string summary, Action<SlotMap, RespWriter> write) =>
        new(name, 2, Query, summary, async (session, _, reply) =>
        {
            if (IsAllowed(session, reply)) write(await GetMapAsync(session), reply);
        });

    private static bool IsAllowed(RespSession session, RespWriter reply)
    {
        if (!session.IsClusterMode) reply.WriteError(NotInClusterMode);
        return session.IsClusterMode;
    }

    private static void Accept(RespSession session, CommandArguments arguments, RespWriter reply) => reply.WriteOk();

    private static void GetKeySlot(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteInteger(RedisClusterDirectory.GetSlot(arguments[2]));

    private static void GetId(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteBulkString(GetMap(session).Self.Id);

    // The reply can exceed a megabyte, and all clients ask at once after a failure. Sending it in parts keeps it out
    // of the shared buffer budget.
    private static async ValueTask SlotsAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (!IsAllowed(session, reply)) return;
        List<SlotRange> ranges = (await GetMapAsync(session)).GetRanges();
        reply.WriteArrayHeader(ranges.Count);
        foreach (SlotRange range in ranges)
        {
            if (reply.Length >= RespConnection.FlushBytes) await session.FlushAsync();
            reply.WriteArrayHeader(3);
            reply.WriteInteger(range.First);
            reply.WriteInteger(range.Last);
            reply.WriteArrayHeader(4);
            reply.WriteBulkString(range.Node.Address.Host);
            reply.WriteInteger(range.Node.Address.Port);
            reply.WriteBulkString(range.Node.Id);
            reply.WriteMapHeader(0);
        }
    }

    private static void WriteShards(SlotMap map, RespWriter reply)
    {
        ILookup<ClusterNode, SlotRange> ranges = map.GetRanges().ToLookup(range => range.Node);
        reply.WriteArrayHeader(map.Nodes.Count);
        foreach (ClusterNode node in map.Nodes)
        {
            reply.WriteMapHeader(2);
            reply.WriteBulkString("slots"u8);
            reply.WriteArrayHeader(2 * ranges[node].Count());
            foreach (SlotRange range in ranges[node])
            {
                reply.WriteInteger(range.First);
                reply.WriteInteger(range.Last);
            }

            reply.WriteBulkString("nodes"u8);
            reply.WriteArrayHeader(1);
            reply.WriteMapHeader(7);
            reply.WritePair("id", node.Id);
            reply.WritePair("port", node.Address.Port);
            reply.WritePair("ip", node.Address.Host);
            reply.WritePair("endpoint", node.Address.Host);
            reply.WritePair("role", "master");
            reply.WritePair("replication-offset", 0);
            reply.WritePair("health", "online");
        }
    }

    private static void WriteNodes(SlotMap map, RespWriter reply)
    {
        ILookup<ClusterNode, SlotRange> ranges = map.GetRanges().ToLookup(range => range.Node);
        var text = new StringBuilder();
        foreach (ClusterNode node in map.Nodes)
        {
            // The zeros are the port of the cluster bus, and the times of its last ping and pong.
            string flags = node == map.Self ? "myself,master" : "master";
            string line = $"{node.Id} {ClusterNode.Format(node.Address)}@0 {flags} - 0 0 {Epoch} connected";
            text.Append(line);
            foreach (SlotRange range in ranges[node]) text.Append(' ').Append(range.ToString());
            text.Append('\n');
        }

        reply.WriteVerbatimString(text.ToString());
    }

    // Every slot is always served by some node, so the state is always "ok".
    private static void WriteInfo(SlotMap map, RespWriter reply)
    {
        var info = new InfoText();
        info.Add("cluster_state", "ok");
        info.Add("cluster_slots_assigned", RedisClusterDirectory.SlotCount);
        info.Add("cluster_slots_ok", RedisClusterDirectory.SlotCount);
        info.Add("cluster_slots_pfail", 0);
        info.Add("cluster_slots_fail", 0);
        info.Add("cluster_known_nodes", map.Nodes.Count);
        info.Add("cluster_size", map.GetRanges().DistinctBy(range => range.Node).Count());
        info.Add("cluster_current_epoch", Epoch);
        info.Add("cluster_my_epoch", Epoch);
        reply.WriteVerbatimString(info.ToString());
    }
}
