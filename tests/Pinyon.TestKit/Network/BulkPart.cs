using Grpc.Core;

namespace Pinyon.TestKit.Network;

/// <summary>One part of a bulk call: a message, or the marker that follows the last message.</summary>
/// <param name="Message">The serialized message.</param>
/// <param name="IsLast">Whether no more messages follow.</param>
/// <param name="Fault">In the last part, the error of the call, or null if the call succeeded.</param>
internal sealed record BulkPart(byte[] Message, bool IsLast = false, RpcException? Fault = null)
{
    public static BulkPart Last { get; } = new([], IsLast: true);
}
