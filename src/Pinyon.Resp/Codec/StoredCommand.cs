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

    /// <summary>Encodes a command from its name and its other arguments.</summary>
    public static StoredCommand Create(params ReadOnlySpan<ReadOnlyMemory<byte>> arguments)
    {
        using var writer = new RespWriter();
        var positions = new ArgumentRange[arguments.Length];
        writer.WriteArrayHeader(arguments.Length);
        for (int i = 0; i < arguments.Length; i++)
        {
            writer.WriteBulkHeader(arguments[i].Length);
            positions[i] = new ArgumentRange(writer.Length, arguments[i].Length);
            writer.WriteRaw(arguments[i].Span);
            writer.WriteLineEnd();
        }

        return new StoredCommand(writer.ToArray(), positions);
    }
}
