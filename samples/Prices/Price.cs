using System.ComponentModel;
using MessagePack;

namespace Prices;

/// <summary>A price, and the process that has loaded it. It is marked as immutable, so callers share one.</summary>
[ImmutableObject(true)]
[MessagePackObject]
public sealed record Price([property: Key(0)] string? Amount, [property: Key(1)] int LoadedBy);
