using System.Diagnostics.CodeAnalysis;
using Pinyon.AspNetCore.L1;

namespace Pinyon.AspNetCore.Typed;

/// <summary>A loaded object that its bytes do not restore, so that only this instance can use it.</summary>
/// <param name="Value">The object.</param>
/// <param name="Loss">Describes what the bytes lack.</param>
/// <param name="IsConsumed">Whether serializing has used the object up.</param>
internal sealed record UnsharedObject<TValue>(TValue Value, string Loss, bool IsConsumed)
{
    /// <summary>The source of each caller's copy, or null if the object cannot be copied.</summary>
    public L1Value<TValue>? Snapshot { get; init; }
}

/// <summary>Describes the entry that an owner stores for an <see cref="UnsharedObject{TValue}"/>.</summary>
internal static class UnsharedObject
{
    private const string LoadIdPrefix = "application/octet-stream; load=";

    /// <summary>The entry's value if the serializer cannot write the object. No JSON parser accepts it.</summary>
    public static ReadOnlyMemory<byte> Placeholder { get; } =
        "This value cannot be serialized, so only the .NET instances that have loaded it can read it."u8.ToArray();

    /// <summary>Returns a content type that no other load has. It survives a migration and a revalidation.</summary>
    public static string CreateLoadId() => $"{LoadIdPrefix}{Guid.NewGuid():N}";

    /// <summary>Returns false for an entry whose object had no snapshot, or that release 0.3.0 has loaded.</summary>
    public static bool IsLoadId([NotNullWhen(true)] string? contentType) =>
        contentType?.StartsWith(LoadIdPrefix, StringComparison.Ordinal) ?? false;
}
