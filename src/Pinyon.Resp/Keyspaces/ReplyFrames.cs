using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Keyspaces;

/// <summary>Finds the boundaries between the concatenated replies that a key's owner returns.</summary>
internal static class ReplyFrames
{
    private static ReadOnlySpan<byte> LineEnd => "\r\n"u8;

    /// <summary>Returns the length of the first reply in bytes, or -1 if it is malformed or incomplete.</summary>
    public static int GetLength(ReadOnlySpan<byte> replies)
    {
        ReadOnlySpan<byte> rest = replies;
        for (long pending = 1; pending > 0; pending--)
        {
            int lineLength = rest.IndexOf(LineEnd);
            if (lineLength < 1) return -1;
            char type = (char)rest[0];
            ReadOnlySpan<byte> line = rest[1..lineLength];
            rest = rest[(lineLength + LineEnd.Length)..];
            if (type is '+' or '-' or ':' or ',' or '(' or '#' or '_') continue;

            if (!RespNumbers.TryParseInt64(line, out long count) || count < -1 || count > rest.Length) return -1;
            if (count == -1) continue;
            switch (type)
            {
                case '*' or '~':
                    pending += count;
                    break;
                case '%':
                    pending += 2 * count;
                    break;
                case '$' or '=' when rest[(int)count..].StartsWith(LineEnd):
                    rest = rest[((int)count + LineEnd.Length)..];
                    break;
                default:
                    return -1;
            }
        }

        return replies.Length - rest.Length;
    }
}
