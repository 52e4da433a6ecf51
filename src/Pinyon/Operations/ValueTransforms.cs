using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>Pure functions that compute the new value for an increment, an append or a set-range.</summary>
/// <remarks>The semantics and error cases follow the Redis commands INCRBY, APPEND and SETRANGE.</remarks>
internal static class ValueTransforms
{
    /// <summary>The length of the longest 64-bit integer as decimal text, including its sign.</summary>
    public const int MaxNumberLength = 20;

    private static readonly ReadOnlyMemory<byte> Zero = FormatNumber(0);

    /// <summary>Computes the value that results from applying an update to the current value.</summary>
    /// <param name="item">The update and its operand bytes.</param>
    /// <param name="current">The current value, or null if the key has no entry.</param>
    /// <param name="maxBytes">The maximum size of the new value, in bytes.</param>
    /// <param name="value">The new value.</param>
    /// <returns>Null on success; otherwise the failure status.</returns>
    public static PeerStatus? TryCompute(
        in PeerItem item, ReadOnlyMemory<byte>? current, int maxBytes, out ReadOnlyMemory<byte> value)
    {
        PeerUpdate update = item.Update!;
        value = item.Value;
        switch (update.Kind)
        {
            case PeerUpdateKind.Increment:
                ReadOnlyMemory<byte> initial = item.Value.IsEmpty ? Zero : item.Value;
                return TryAdd(current ?? initial, update.Amount, out value);
            case PeerUpdateKind.Append:
                return TryWriteAt(current ?? default, current?.Length ?? 0, item.Value, maxBytes, out value);
            case PeerUpdateKind.SetRange:
                return TryWriteAt(current ?? default, update.Amount, item.Value, maxBytes, out value);
            default:
                return null;
        }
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

    private static PeerStatus? TryWriteAt(
        ReadOnlyMemory<byte> current,
        long offset,
        ReadOnlyMemory<byte> bytes,
        int maxBytes,
        out ReadOnlyMemory<byte> value)
    {
        value = default;
        if (offset > maxBytes - bytes.Length) return PeerStatus.TooLarge;

        byte[] combined = new byte[Math.Max(current.Length, (int)offset + bytes.Length)];
        current.CopyTo(combined);
        bytes.CopyTo(combined.AsMemory((int)offset));
        value = combined;
        return null;
    }

    private static byte[] FormatNumber(long number) =>
        Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));
}
