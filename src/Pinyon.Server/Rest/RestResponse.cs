namespace Pinyon.Server.Rest;

/// <summary>Describes a response of a <see cref="RestOperation"/> for the OpenAPI document.</summary>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Description">The meaning of the response.</param>
/// <param name="BodyType">The type of the JSON body, <see cref="Stream"/> for a raw value, or null for no body.</param>
internal sealed record RestResponse(int Status, string Description, Type? BodyType = null)
{
    public RestParameter[] Headers { get; init; } = [];
}
