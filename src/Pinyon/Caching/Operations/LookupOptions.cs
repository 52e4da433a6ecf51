using System.Runtime.CompilerServices;

namespace Pinyon.Operations;

/// <summary>Says which results of <see cref="KeyReader.TryLookup"/> a reader can use, and how they count.</summary>
[Flags]
internal enum LookupOptions
{
    None = 0,

    /// <summary>Counts the read as a get of the group. Otherwise, its request has already done so.</summary>
    Direct = 1,

    /// <summary>The caller has looked the key up before, so the workload analysis ignores this read.</summary>
    Repeated = 2,

    /// <summary>A missing key is no result, because it has to be loaded.</summary>
    NeedsEntry = 4,

    /// <summary>An entry is a result only if it is a string that is not expired or due for a refresh.</summary>
    NeedsFreshString = 8,
}

internal static class LookupOptionsExtensions
{
    /// <summary>Works like <see cref="Enum.HasFlag"/>, which allocates in unoptimized code.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool Has(this LookupOptions options, LookupOptions option) => (options & option) == option;
}
