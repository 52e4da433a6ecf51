using System.Text.Json;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.WebUtilities;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Http.Responses;

/// <summary>An error response of the REST API, with problem details (RFC 9457) as its body. It can be reused.</summary>
/// <param name="error">The kind of error.</param>
/// <param name="detail">The explanation for the client, or null for the error's general message.</param>
internal sealed class ProblemResponse(ApiError error, string? detail = null)
{
    public const string MediaType = "application/problem+json";

    /// <summary>The path prefix of the REST API, without the leading slash.</summary>
    public const string PathPrefix = "v1/";

    private const string RetryAfterSeconds = "1";

    private static readonly ValueFraming Line = new(Prefix: default, Suffix: "\n"u8.ToArray());

    private readonly byte[] _body = JsonSerializer.SerializeToUtf8Bytes(
        new Problem
        {
            Type = "about:blank",
            Title = ReasonPhrases.GetReasonPhrase(error.Status),
            Status = error.Status,
            Detail = detail ?? error.Message,
            Code = error.Code,
            Retryable = error.IsRetryable,
        },
        RestJsonContext.Strict.Problem);

    /// <summary>Returns whether a request belongs to the REST API, so that its errors are problem details.</summary>
    public static bool AppliesTo(HttpContext context) =>
        KeyPathParser.GetPath(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget)
            .StartsWith(PathPrefix);

    public Task WriteAsync(HttpContext context)
    {
        HttpResponse response = context.Response;
        response.StatusCode = error.Status;
        response.ContentType = MediaType;
        response.Headers.CacheControl = "no-store"; // HTTP caches store a 404 by default.
        if (error.Status == StatusCodes.Status503ServiceUnavailable) response.Headers.RetryAfter = RetryAfterSeconds;
        return Line.WriteAsync(response, _body, _body.Length);
    }
}
