namespace Pinyon.Resp.Codec;

/// <summary>A command that owns its bytes, so that it can be queued or used across an <c>await</c>.</summary>
internal sealed class StoredCommand(ReadOnlyMemory<byte> encoded, ArgumentRange[] ranges)
{
    public CommandArguments Arguments => new(encoded.Span, ranges);

    /// <inheritdoc cref="CommandArguments.Encoded"/>
    public ReadOnlyMemory<byte> Encoded => encoded;

    /// <inheritdoc cref="CommandArguments.Count"/>
    public int Count => ranges.Length;

    public ReadOnlyMemory<byte> this[int index] => encoded.Slice(ranges[index].Start, ranges[index].Length);
}
