using System.Buffers.Text;
using System.Globalization;
using System.Text;
using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Groups.Owned;

/// <summary>Pure functions that compute the new value for an increment, an append or a set-range.</summary>
/// <remarks>The semantics and error cases follow the Redis commands INCRBY, APPEND and SETRANGE.</remarks>
internal static class ValueChanges
{
    /// <summary>Computes the value that results from applying an update to the current value.</summary>
    /// <param name="item">The update and its operand bytes.</param>
    /// <param name="old">The current value, or null if the key has no entry.</param>
    /// <param name="longest">The maximum size of the new value, in bytes.</param>
    /// <param name="value">The new value.</param>
    /// <returns>Null on success; otherwise the failure status.</returns>
    public static PeerStatus? TryCompute(
        in PeerItem item, ReadOnlyMemory<byte>? old, int longest, out ReadOnlyMemory<byte> value)
    {
        PeerUpdate update = item.Update!;
        value = item.Value;
        switch (update.Kind)
        {
            case PeerUpdateKind.Increment:
                return TryAdd(old ?? item.Value, update.Amount, out value);
            case PeerUpdateKind.Append:
                return TryPut(old ?? default, old?.Length ?? 0, item.Value, longest, out value);
            case PeerUpdateKind.SetRange:
                return TryPut(old ?? default, update.Amount, item.Value, longest, out value);
            default:
                return null;
        }
    }

    // Adds an amount to a number that is stored as decimal text. Only the canonical form is accepted (no plus sign,
    // spaces or leading zeros), so that every client reads and writes a counter in the same format.
    private static PeerStatus? TryAdd(ReadOnlyMemory<byte> old, long amount, out ReadOnlyMemory<byte> value)
    {
        value = default;
        long number = 0;
        bool isNumber = old.IsEmpty || (Utf8Parser.TryParse(old.Span, out number, out int read)
            && read == old.Length && old.Span.SequenceEqual(Digits(number)));
        if (!isNumber) return PeerStatus.NotANumber;

        long sum = unchecked(number + amount);
        // The addition overflowed if the sum's sign differs from the signs of both operands.
        bool isOver = ((number ^ sum) & (amount ^ sum)) < 0;
        if (isOver) return PeerStatus.Overflow;

        value = Digits(sum);
        return null;
    }

    private static PeerStatus? TryPut(
        ReadOnlyMemory<byte> old,
        long offset,
        ReadOnlyMemory<byte> bytes,
        int longest,
        out ReadOnlyMemory<byte> value)
    {
        value = default;
        if (offset > longest - bytes.Length) return PeerStatus.TooLarge;

        byte[] whole = new byte[Math.Max(old.Length, (int)offset + bytes.Length)];
        old.CopyTo(whole);
        bytes.CopyTo(whole.AsMemory((int)offset));
        value = whole;
        return null;
    }

    private static byte[] Digits(long number) =>
        Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));
}
