using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The body of a batch delete.</summary>
internal sealed record BatchDeleteRequest
{
    [Description("The keys as text. Send either keys or keysBase64.")]
    public IReadOnlyList<string>? Keys { get; init; }

    [Description("The keys in base64, for keys that are not UTF-8.")]
    public IReadOnlyList<byte[]>? KeysBase64 { get; init; }
}
