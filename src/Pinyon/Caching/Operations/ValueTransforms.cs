using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>Computes the new value for an increment, with the rules of the Redis command INCRBY.</summary>
internal static class ValueTransforms
{
    /// <summary>The length of the longest 64-bit integer as decimal text, including its sign.</summary>
    public const int MaxNumberLength = 20;

    private static readonly ReadOnlyMemory<byte> Zero = FormatNumber(0);

    /// <summary>Computes the value that results from applying an increment to the current value.</summary>
    /// <param name="item">The increment. Its value, if any, is the initial value for a missing key.</param>
    /// <param name="current">The current value, or null if the key has no entry.</param>
    /// <param name="value">The new value.</param>
    /// <returns>Null on success; otherwise the failure status.</returns>
    public static PeerStatus? TryIncrement(
        in PeerItem item, ReadOnlyMemory<byte>? current, out ReadOnlyMemory<byte> value)
    {
        ReadOnlyMemory<byte> initial = item.Value.IsEmpty ? Zero : item.Value;
        return TryAdd(current ?? initial, item.Update!.Amount, out value);
    }

    // Adds an amount to a number that is stored as decimal text. Only the canonical form is accepted (no plus sign,
    // spaces or leading zeros), so that every client reads and writes a counter in the same format.
    private static PeerStatus? TryAdd(ReadOnlyMemory<byte> current, long amount, out ReadOnlyMemory<byte> value)
    {
        value = default;
        bool isNumber = Utf8Parser.TryParse(current.Span, out long number, out _)
            && current.Span.SequenceEqual(FormatNumber(number));
        if (!isNumber) return PeerStatus.NotANumber;

        long sum = unchecked(number + amount);
        // The addition overflowed if the sum's sign differs from the signs of both operands.
        bool hasOverflowed = ((number ^ sum) & (amount ^ sum)) < 0;
        if (hasOverflowed) return PeerStatus.Overflow;

        value = FormatNumber(sum);
        return null;
    }

    private static byte[] FormatNumber(long number) =>
        Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));
}
