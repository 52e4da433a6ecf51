using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The failure of one key in a batch.</summary>
internal sealed record ItemError
{
    [Description("A stable identifier of the kind of error, such as key_not_found.")]
    public required string Code { get; init; }

    [Description("An explanation for people. Its wording can change.")]
    public required string Detail { get; init; }

    [Description("Whether the same request is safe to repeat and can succeed later.")]
    public required bool Retryable { get; init; }
}
