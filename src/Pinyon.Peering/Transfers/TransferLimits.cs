using Pinyon.Configuration;
using Pinyon.Messages;

namespace Pinyon.Peering.Transfers;

/// <summary>The limits on the large messages of a node's peer connections.</summary>
/// <param name="Budgets">The memory for the large messages of all connections.</param>
/// <param name="MaxMessageBytes">The length of the longest message.</param>
/// <param name="WindowBytes">The early credit that the other side of one connection may use at one time.</param>
internal sealed record TransferLimits(MessageBudgets Budgets, int MaxMessageBytes, int WindowBytes)
{
    /// <summary>The length of the longest message that is not streamed: a string of 64 MB and its metadata.</summary>
    public const int MaxBufferedMessageBytes = 72 << 20;

    public static TransferLimits Largest { get; } =
        new(MessageBudgets.Unbounded, int.MaxValue, MemoryPlan.Largest.PeerWindowBytes);

    public int GetMaxMessageBytes(bool isStreamed) =>
        isStreamed ? MaxMessageBytes : Math.Min(MaxMessageBytes, MaxBufferedMessageBytes);

    /// <summary>Checks the length that the other side has announced for a message.</summary>
    /// <exception cref="PeerException">The message is too large.</exception>
    public void ThrowIfTooLong(TransferStart start, bool isStreamed)
    {
        int maxLength = GetMaxMessageBytes(isStreamed);
        if (start.MessageLength <= maxLength) return;
        throw new PeerException(
            PeerFailure.TooLarge, $"the message is larger than the receiver's limit of {maxLength} bytes");
    }
}
