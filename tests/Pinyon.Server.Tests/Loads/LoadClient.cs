using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Pinyon.Server.Tests.Grpc;
using Pinyon.TestKit.Processes;
using Pinyon.V1;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;

namespace Pinyon.Server.Tests.Loads;

/// <summary>The ways in which a client reads a key.</summary>
public enum Route
{
    Rest,
    RestBatch,
    Grpc,
    GrpcBatch,
    GrpcDownload,
    Redis,
    DotNet,
    DotNetBatch,
}

/// <summary>Reads and writes one group of a <see cref="LoadCluster"/> through one front end.</summary>
internal sealed class LoadClient(LoadCluster cluster, Route route, string group = LoadCluster.Group)
{
    private static readonly Dictionary<string, CacheEntryStatus> HeaderStatuses = new(StringComparer.Ordinal)
    {
        ["Pinyon; hit"] = CacheEntryStatus.Hit,
        ["Pinyon; fwd=miss; stored"] = CacheEntryStatus.Loaded,
        ["Pinyon; fwd=stale; fwd-status=304"] = CacheEntryStatus.Revalidated,
        ["Pinyon; fwd=miss; stored=?0"] = CacheEntryStatus.Uncacheable,
    };

    private CacheGroup Group => cluster.Node.GetGroup(group);

    public string GetPath(string key) => $"/v1/groups/{group}/keys/{key}";

    /// <summary>Reads a key, and checks its value and, except in the Redis protocol, its status.</summary>
    public async Task ShouldReadAsync(string key, string value, CacheEntryStatus status) =>
        (await ReadAsync(key)).ShouldBe((value, route is Route.Redis ? null : status));

    /// <summary>Reads a key that has a value. The Redis protocol has no status.</summary>
    public async Task<(string Value, CacheEntryStatus? Status)> ReadAsync(string key) => route switch
    {
        Route.Rest => Describe(await cluster.Rest.SendAsync($"GET {GetPath(key)}")),
        Route.RestBatch => Describe(
            (await cluster.Rest.SendAsync(
                $"POST /v1/groups/{group}/batch/get", $$"""{"keys":["{{key}}"]}""", "Content-Type: application/json"))
            .Json.GetProperty("results")[0]),
        Route.Grpc => Describe(await cluster.Grpc.GetAsync(key, group)),
        Route.GrpcBatch => Describe(
            (await cluster.Grpc.BatchGetAsync(new() { Group = group, Keys = { Bytes(key) } }, Options))
            .Results[0].Entry),
        Route.GrpcDownload => Describe(await cluster.Grpc.DownloadAsync(new() { Group = group, Key = Bytes(key) })),
        Route.Redis => (await SendCommandAsync($"GET {key}"), null),
        Route.DotNet => Describe(await Group.GetAsync(key, Cancellation)),
        _ => Describe((await Group.GetManyAsync([key, key], Cancellation))[0].Entry),
    };

    /// <summary>Stores a value that expires after a time.</summary>
    public Task SetAsync(string key, string value, int milliseconds)
    {
        var timeToLive = TimeSpan.FromMilliseconds(milliseconds);
        var options = new EntryOptions { Ttl = Google.Protobuf.WellKnownTypes.Duration.FromTimeSpan(timeToLive) };
        var request = new SetRequest { Group = group, Key = Bytes(key), Value = Bytes(value), Options = options };
        return route switch
        {
            Route.Rest => cluster.Rest.SendAsync($"PUT {GetPath(key)}?ttl={milliseconds}ms", value),

            // This is how `pinyon load` imports a dump.
            Route.RestBatch => cluster.Rest.SendAsync(
                $"POST /v1/groups/{group}/batch/set",
                $$"""
                {"entries":[{"key":"{{key}}","value":"{{request.Value.ToBase64()}}","ttlMs":{{milliseconds}},
                "ifAbsent":true}]}
                """,
                "Content-Type: application/json"),
            Route.Redis => SendCommandAsync($"SET {key} {value} PX {milliseconds}"),
            Route.DotNet or Route.DotNetBatch =>
                Group.SetAsync(key, new CacheValue(request.Value.Memory, 0, timeToLive), Cancellation).AsTask(),
            _ => cluster.Grpc.SetAsync(request, Options).ResponseAsync,
        };
    }

    /// <summary>Purges a key softly, and returns whether it had an entry. A Redis client needs another API.</summary>
    public async Task<bool> SoftPurgeAsync(string key) => route switch
    {
        Route.Rest or Route.RestBatch or Route.Redis =>
            (await cluster.Rest.SendAsync($"DELETE {GetPath(key)}?soft=true")).Status == 204,
        Route.DotNet or Route.DotNetBatch => await Group.SoftPurgeAsync(key, cancellationToken: Cancellation),
        _ => (await cluster.Grpc.DeleteAsync(new() { Group = group, Key = Bytes(key), Soft = true }, Options)).Deleted,
    };

    private static (string, CacheEntryStatus?) Describe(RestReply reply)
    {
        string header = reply.ShouldHaveStatus(200).Headers["Cache-Status"];
        if (HeaderStatuses.TryGetValue(header, out CacheEntryStatus status)) return (reply.Text, status);
        header.ShouldMatch(@"^Pinyon; (hit|fwd=stale); ttl=-\d+; detail=stale-(if-error|while-revalidate)$");
        return (reply.Text, CacheEntryStatus.Stale);
    }

    private static (string, CacheEntryStatus?) Describe(JsonElement result) => (
        Encoding.UTF8.GetString(result.GetProperty("value").GetBytesFromBase64()),
        result.TryGetProperty("status", out JsonElement status)
            ? Enum.Parse<CacheEntryStatus>(status.GetString()!, ignoreCase: true)
            : CacheEntryStatus.Hit);

    private static (string, CacheEntryStatus?) Describe(Entry? entry) =>
        (entry.ShouldNotBeNull().Value.ToStringUtf8(), Enum.Parse<CacheEntryStatus>(entry.Status.ToString()));

    private static (string, CacheEntryStatus?) Describe(CacheEntry? entry) =>
        (Encoding.UTF8.GetString(entry.ShouldNotBeNull().Bytes.Span), entry.Value.Status);

    // Returns the reply's value, which has one line.
    private async Task<string> SendCommandAsync(string command)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, cluster.RespPort, Cancellation);
        string select = $"SELECT {(group is LoadCluster.Group ? 1 : 2)}";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes($"{select}\r\n{command}\r\n"), Cancellation);
        using var replies = new StreamReader(client.GetStream());
        (await replies.ReadLineAsync(Cancellation)).ShouldBe("+OK");
        string line = (await replies.ReadLineAsync(Cancellation)).ShouldNotBeNull();
        return line is ['$', not '-', ..] ? (await replies.ReadLineAsync(Cancellation))! : line;
    }
}
