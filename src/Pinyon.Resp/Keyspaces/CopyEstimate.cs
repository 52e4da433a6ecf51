using Pinyon.Resp.Codec;
using Pinyon.Store;
using Pinyon.Transactions;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Computes, before a transaction's commands run, an upper bound for the bytes of values that they copy to the heap.
/// </summary>
internal struct CopyEstimate(ITransactionView view)
{
    /// <summary>For the hash of each key that an added command writes: the most bytes that its value can have.</summary>
    private Dictionary<ulong, long>? _writtenLengths;

    public long Bytes { get; private set; }

    /// <summary>Adds the next command of the transaction.</summary>
    /// <param name="command">The command's row.</param>
    /// <param name="arguments">The command's arguments.</param>
    /// <param name="isLast">Whether no later command can read the values that this command writes.</param>
    public void Add(DataCommand command, CommandArguments arguments, bool isLast)
    {
        bool copies = command.CopiesValues(arguments);
        long written = 0;
        Range sources = command.GetSourceKeys(arguments);
        for (int i = sources.Start.Value; i < sources.End.Value; i++)
        {
            long length = GetLength(command.GetKey(arguments, i));
            long copied = copies ? command.CopiedLength?.Invoke(arguments, length) ?? length : 0;
            Bytes += copied;
            length = Math.Max(length, copied);
            written = command.Target is TargetKey.First ? written + length : Math.Max(written, length);
        }

        if (isLast || command.GetKind(arguments) is TransactionKind.ReadOnly) return;
        _writtenLengths ??= [];
        for (int i = command.CountKeys(arguments) - 1; i >= 0; i--)
        {
            ReadOnlySpan<byte> key = command.GetKey(arguments, i);
            _writtenLengths[KeyHash.Compute(key)] = Math.Max(GetLength(key), written + arguments.Encoded.Length);
        }
    }

    private readonly long GetLength(ReadOnlySpan<byte> key)
    {
        if (_writtenLengths?.TryGetValue(KeyHash.Compute(key), out long length) is true) return length;
        return view.TryPeek(key, out TransactionEntry entry) ? entry.Length : 0;
    }
}
