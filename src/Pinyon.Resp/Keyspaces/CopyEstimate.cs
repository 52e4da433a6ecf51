using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Store;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Computes, before a procedure's commands run, an upper bound for the bytes of values that they copy to the heap.
/// </summary>
/// <remarks>
/// The length of a few items of a large collection is unknown, and the whole length would be far too high a bound.
/// Until a command writes, such items therefore count with a typical length. If they are longer,
/// <see cref="Keyspace.CheckReplyLength"/> has the procedure repeated.
/// </remarks>
internal struct CopyEstimate(IProcedureView view)
{
    private const int TypicalItemBytes = 32;

    private const int MaxFewItems = 16;

    /// <summary>The factor by which the framing of a reply makes short items longer than their stored form.</summary>
    private const int FramingFactor = 2;

    /// <summary>
    /// For the hash of each key that an added command writes: the most bytes that its value can have.
    /// </summary>
    private Dictionary<ulong, long>? _writtenLengths;

    public long Bytes { get; private set; }

    /// <summary>Returns whether a command returns so few items that it needs no estimate if it runs alone.</summary>
    public static bool ReturnsFewItems(DataCommand command, CommandArguments arguments) =>
        command.ReturnedItems?.Invoke(arguments) is >= -MaxFewItems and <= MaxFewItems;

    /// <summary>Adds the next command of the procedure.</summary>
    /// <param name="command">The command's row.</param>
    /// <param name="arguments">The command's arguments.</param>
    /// <param name="isLast">Whether no later command can read the values that this command writes.</param>
    public void Add(DataCommand command, CommandArguments arguments, bool isLast)
    {
        bool copies = command.CopiesValues(arguments);
        long written = 0;
        Range sources = command.GetSourceKeys(arguments);
        long maxLength = command.IsIntersection ? GetShortestLength(command, arguments, sources) : long.MaxValue;
        for (int i = sources.Start.Value; i < sources.End.Value; i++)
        {
            long length = Math.Min(GetLength(command.GetKey(arguments, i)), maxLength);
            long copied = copies ? GetCopiedLength(command, arguments, length) : 0;
            Bytes += copied;
            if (command.ReturnedItems is null) length = Math.Max(length, copied);
            written = command.Target is TargetKey.First ? written + length : Math.Max(written, length);
        }

        if (isLast || command.GetKind(arguments) is ProcedureKind.ReadOnly) return;
        _writtenLengths ??= [];
        for (int i = command.CountKeys(arguments) - 1; i >= 0; i--)
        {
            ReadOnlySpan<byte> key = command.GetKey(arguments, i);
            _writtenLengths[new EntryKey(key).Hash] = Math.Max(GetLength(key), written + arguments.Encoded.Length);
        }
    }

    private readonly long GetCopiedLength(DataCommand command, CommandArguments arguments, long length)
    {
        if (command.CopiesEntry && view is ProcedureContext) return 0;
        if (command.ReturnedItems is null) return command.CopiedLength?.Invoke(arguments, length) ?? length;

        long items = Math.Clamp(command.ReturnedItems(arguments), -int.MaxValue, int.MaxValue);
        long bound = Math.Min(length, view.MaxResultLength) * Math.Max(-items, FramingFactor);
        if (_writtenLengths is null) bound = Math.Min(bound, Math.Abs(items) * TypicalItemBytes);
        return Math.Min(bound, view.MaxResultLength);
    }

    private readonly long GetShortestLength(DataCommand command, CommandArguments arguments, Range sources)
    {
        long shortest = long.MaxValue;
        for (int i = sources.Start.Value; i < sources.End.Value; i++)
        {
            shortest = Math.Min(shortest, GetLength(command.GetKey(arguments, i)));
        }

        return shortest;
    }

    private readonly long GetLength(ReadOnlySpan<byte> key)
    {
        if (_writtenLengths?.TryGetValue(new EntryKey(key).Hash, out long length) is true) return length;
        return view.TryPeek(key, out EntryMetadata entry) ? entry.Length : 0;
    }
}
