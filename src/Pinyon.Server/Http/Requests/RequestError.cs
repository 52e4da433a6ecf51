using System.Runtime.InteropServices;
using Pinyon.Server.Access;
using Pinyon.Server.Api;

namespace Pinyon.Server.Http.Requests;

/// <summary>
/// Describes why an HTTP request failed, with the status code and the human-readable message to send to the client.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RequestError(int Status, string Reason)
{
    /// <summary>The <c>WWW-Authenticate</c> header of a request that is refused because of its token.</summary>
    public string? Challenge { get; init; }

    /// <summary>The kind of error that the REST API reports, or null if it follows from the status.</summary>
    public ApiError? Kind { get; init; }

    public static RequestError From(ApiError kind, string reason) => new(kind.Status, reason) { Kind = kind };

    public static RequestError Denied(AccessDenial denial) =>
        new(denial.Status, denial.Message) { Challenge = denial.Challenge };

    public static RequestError BadRequest(string reason) => new(StatusCodes.Status400BadRequest, reason);

    public static RequestError NotFound(string reason) => new(StatusCodes.Status404NotFound, reason);

    public static RequestError TooLarge(string reason) => new(StatusCodes.Status413PayloadTooLarge, reason);
}
