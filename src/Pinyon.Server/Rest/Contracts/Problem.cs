using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The body of an error response: problem details as defined by RFC 9457.</summary>
internal sealed record Problem
{
    [Description("Always about:blank. The code identifies the error.")]
    public required string Type { get; init; }

    [Description("The name of the HTTP status.")]
    public required string Title { get; init; }

    [Description("The HTTP status code.")]
    public required int Status { get; init; }

    [Description("An explanation for people. Its wording can change.")]
    public required string Detail { get; init; }

    [Description("A stable identifier of the kind of error, such as key_not_found.")]
    public required string Code { get; init; }

    [Description("Whether the same request is safe to repeat and can succeed later.")]
    public required bool Retryable { get; init; }
}
