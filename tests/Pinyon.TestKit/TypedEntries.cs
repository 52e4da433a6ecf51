using Pinyon.Values;

namespace Pinyon.TestKit;

/// <summary>Stores entries that are not strings, which the public API cannot do.</summary>
internal static class TypedEntries
{
    /// <summary>Stores an entry of the type hash. Its value consists of <paramref name="length"/> digits.</summary>
    public static async Task SetHashAsync(this CacheGroup group, CacheKey key, int length = 1)
    {
        var value = new CacheValue(Enumerable.Repeat((byte)'7', length).ToArray()) { Type = EntryType.Hash };
        await group.SetAsync(key, value, CancellationToken.None);
    }
}
