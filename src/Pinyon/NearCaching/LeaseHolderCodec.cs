using System.Text;

namespace Pinyon.NearCaching;

/// <summary>
/// Encodes and decodes the names of the members that have a key in their near caches, as newline-separated UTF-8. The
/// list is part of the reply to <see cref="CacheGroup.ExplainAsync"/>.
/// </summary>
internal static class LeaseHolderCodec
{
    public static ReadOnlyMemory<byte> ToBytes(IEnumerable<string> names) =>
        Encoding.UTF8.GetBytes(string.Join('\n', names));

    public static IReadOnlyList<string> FromBytes(ReadOnlyMemory<byte> bytes) =>
        Encoding.UTF8.GetString(bytes.Span).Split('\n', StringSplitOptions.RemoveEmptyEntries);
}
