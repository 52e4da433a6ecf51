using System.Runtime.InteropServices;
using Pinyon.Analysis;

namespace Pinyon.FrontEnds;

/// <summary>Counts the requests and bytes of each client.</summary>
/// <remarks>Implemented by <see cref="ClientLoadTable"/>.</remarks>
internal interface IClientLoadRecorder
{
    /// <summary>Adds to a client's row. Bytes without a request, such as heartbeats, create no row.</summary>
    void Record(string protocol, string? name, ClientUsage usage);

    /// <summary>Polls a connection's own counters until the result is disposed, at no cost to its requests.</summary>
    /// <param name="protocol">The <see cref="ClientLoad.Protocol"/> of the connection.</param>
    /// <param name="getName">Returns the client's current name.</param>
    /// <param name="getTotals">Returns the usage since the connection was opened.</param>
    IDisposable Track(string protocol, Func<string?> getName, Func<ClientUsage> getTotals);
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
