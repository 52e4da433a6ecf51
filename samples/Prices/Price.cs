using MessagePack;

namespace Prices;

/// <summary>A price, and the ID of the process that loaded it.</summary>
/// <remarks>The type is immutable, so the cache returns one shared instance instead of copies.</remarks>
[MessagePackObject]
public sealed record Price([property: Key(0)] string? Amount, [property: Key(1)] int LoadedBy);
