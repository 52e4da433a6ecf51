using System.Text;

namespace Pinyon.NearCaching;

/// <summary>
/// Encodes and decodes the names of a key's lease holders in an explain reply, as newline-separated UTF-8.
/// </summary>
internal static class LeaseHolderCodec
{
    public static ReadOnlyMemory<byte> ToBytes(IEnumerable<string> names) =>
        Encoding.UTF8.GetBytes(string.Join('\n', names));

    public static IReadOnlyList<string> FromBytes(ReadOnlyMemory<byte> bytes) =>
        Encoding.UTF8.GetString(bytes.Span).Split('\n', StringSplitOptions.RemoveEmptyEntries);
}
