using Pinyon.Server.Access;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Rest.OpenApi;

/// <summary>Serves the OpenAPI document of the REST API. The document is generated for the first request.</summary>
/// <param name="described">The parts of the API that the document describes.</param>
/// <param name="environment">The host's environment, which the generator requires.</param>
/// <param name="streaming">Sends the document in chunks, and disconnects a client that does not read it.</param>
internal sealed class OpenApiEndpoints(
    IEnumerable<IRestEndpoints> described, IHostEnvironment environment, StreamingResponse streaming) : IRestEndpoints
{
    private readonly Lazy<Task<byte[]>> _document = new(() => OpenApiGenerator.GenerateAsync(described, environment));

    public IEnumerable<RestOperation> Operations =>
    [
        new("GetOpenApi", "GET", "/v1/openapi.json", ClientPermissions.None, SendAsync)
        {
            Summary = "Returns the OpenAPI document of this API.",
            Responses = [new(200, "The document.")],
        },
    ];

    private async Task SendAsync(RestRequest request)
    {
        byte[] document = await _document.Value;
        request.Context.Response.ContentType = "application/json; charset=utf-8";
        await streaming.SendSharedAsync(request.Context, document);
    }
}
