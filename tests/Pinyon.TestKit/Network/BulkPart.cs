using Grpc.Core;

namespace Pinyon.TestKit.Network;

/// <summary>What a bulk call sends: a message, or behind the last one its end.</summary>
/// <param name="Message">The message, as on the wire.</param>
/// <param name="IsLast">No more messages follow.</param>
/// <param name="Fault">With the last part: how the call failed; null = it did not.</param>
internal sealed record BulkPart(byte[] Message, bool IsLast = false, RpcException? Fault = null)
{
    public static BulkPart Last { get; } = new([], IsLast: true);
}
