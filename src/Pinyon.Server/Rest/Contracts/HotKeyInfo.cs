using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>A frequently read key.</summary>
internal sealed record HotKeyInfo : KeyedItem
{
    [Description("The recent read rate, averaged with a half-life of 10 seconds.")]
    public required double ReadsPerSecond { get; init; }

    [Description("Whether only the first 1,024 bytes of the key are shown.")]
    public required bool Truncated { get; init; }
}
