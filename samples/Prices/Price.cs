using System.ComponentModel;
using MessagePack;

namespace Prices;

/// <summary>A price, and the ID of the process that loaded it.</summary>
/// <remarks>The type is marked as immutable, so the cache returns one shared instance instead of copies.</remarks>
[ImmutableObject(true)]
[MessagePackObject]
public sealed record Price([property: Key(0)] string? Amount, [property: Key(1)] int LoadedBy);
