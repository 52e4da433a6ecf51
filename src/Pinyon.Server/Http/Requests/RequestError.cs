using System.Runtime.InteropServices;

namespace Pinyon.Server.Http.Requests;

/// <summary>
/// Describes why an HTTP request failed, with the status code and the human-readable message to send to the client.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RequestError(int Status, string Reason)
{
    public static RequestError BadRequest(string reason) => new(StatusCodes.Status400BadRequest, reason);

    public static RequestError NotFound(string reason) => new(StatusCodes.Status404NotFound, reason);

    public static RequestError TooLarge(string reason) => new(StatusCodes.Status413PayloadTooLarge, reason);
}
