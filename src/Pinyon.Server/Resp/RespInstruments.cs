using System.Diagnostics.Metrics;
using Pinyon.FrontEnds;
using Pinyon.Resp.Connections;

namespace Pinyon.Server.Resp;

/// <summary>Publishes the counters of the Redis front end as metrics.</summary>
internal static class RespInstruments
{
    public static void Publish(IMeterFactory meters, RespServer server)
    {
        Meter meter = meters.Create(NodeApi.MeterName);
        KeyValuePair<string, object?> node = new("pinyon.node", server.Node.Self.Name);
        UpDown("connections", "{connection}", "Open connections of Redis clients.", each => each.ConnectedClients);
        UpDown("buffers.size", "By", "Memory for large commands and unsent replies.", each => each.BufferBytes);
        Count("commands", "{command}", "Commands from Redis clients.", each => each.Commands);
        Count("errors", "{reply}", "Error replies to Redis clients.", each => each.ErrorReplies);
        Count("connections.rejected", "{connection}", "Redis clients that were refused at the connection limit.",
            each => each.ConnectionsRejected);
        Count("connections.dropped", "{connection}", "Redis clients that were closed for exceeding a limit.",
            each => each.LimitDisconnections);

        void UpDown(string name, string unit, string description, Func<RespStatistics, long> read) =>
            meter.CreateObservableUpDownCounter($"pinyon.resp.{name}", () => Measure(read), unit, description);

        void Count(string name, string unit, string description, Func<RespStatistics, long> read) =>
            meter.CreateObservableCounter($"pinyon.resp.{name}", () => Measure(read), unit, description);

        Measurement<long> Measure(Func<RespStatistics, long> read) => new(read(server.Statistics), node);
    }
}
