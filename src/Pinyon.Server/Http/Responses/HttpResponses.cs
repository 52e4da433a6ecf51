using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Helper methods that write the responses that all HTTP APIs share: JSON reports, and errors with a status code and a
/// reason. The reason is plain text, except that the REST API gets a <see cref="ProblemResponse"/>.
/// </summary>
/// <remarks>
/// Error text is never taken from a cache exception's message, which can contain member names, addresses or an origin's
/// response. Those details go only to the log.
/// </remarks>
internal static class HttpResponses
{
    /// <summary>
    /// The maximum number of failed keys that an error response lists. The count in the error message still includes
    /// all failed keys.
    /// </summary>
    private const int MaxListedKeys = 1_000;

    /// <summary>
    /// The maximum length of an error message in characters. A message can quote a long part of the request, in which
    /// case its middle is cut out.
    /// </summary>
    private const int MaxReasonLength = 500;

    public static Task WriteErrorAsync(HttpContext context, RequestError error)
    {
        context.Response.StatusCode = error.Status;
        if (error.Challenge is not null) context.Response.Headers.WWWAuthenticate = error.Challenge;
        string reason = error.Reason.Length > MaxReasonLength
            ? $"{error.Reason[..(MaxReasonLength / 2)]}…{error.Reason[^(MaxReasonLength / 2)..]}"
            : error.Reason;
        reason = SafeText.Escape(reason);
        return ProblemResponse.AppliesTo(context)
            ? new ProblemResponse(error.Kind ?? ApiError.FromStatus(error.Status), reason).WriteAsync(context)
            : WriteLineAsync(context, reason);
    }

    public static Task WriteLineAsync(HttpContext context, string line)
    {
        context.Response.ContentType = "text/plain; charset=utf-8";
        return context.Response.WriteAsync(line + "\n", context.RequestAborted);
    }

    /// <summary>
    /// Writes <paramref name="report"/> as a JSON response, followed by a newline so that it displays cleanly in a
    /// terminal.
    /// </summary>
    public static async Task WriteJsonAsync<T>(HttpContext context, T report, JsonTypeInfo<T> type)
    {
        await context.Response.WriteAsJsonAsync(report, type, cancellationToken: context.RequestAborted);
        await context.Response.WriteAsync("\n", context.RequestAborted);
    }

    public static Task WriteMethodNotAllowedAsync(HttpContext context, string allowed)
    {
        context.Response.Headers.Allow = allowed;
        string reason = $"{context.Request.Method} is not allowed on this path; it takes {allowed}.";
        return WriteErrorAsync(context, new RequestError(StatusCodes.Status405MethodNotAllowed, reason));
    }

    public static async Task WriteFailedKeysAsync(HttpContext context, BatchWriteException exception)
    {
        context.Response.StatusCode = exception.Failed.Max(key => GetStatusCode(key.Error!.Failure));
        context.Response.ContentType = "application/json; charset=utf-8";
        await using var writer = new Utf8JsonWriter(context.Response.BodyWriter);
        writer.WriteStartObject();
        string reason = ApiError.From(exception.Failed[0].Error!.Failure).Message;
        writer.WriteString(
            "error", $"{exception.Failed.Count} of {exception.TotalCount} keys were not stored. {reason}");
        writer.WriteStartArray("keys");
        foreach (BatchSetResult key in exception.Failed.Take(MaxListedKeys))
        {
            writer.WriteRawValue(JsonStringEncoder.Quote(key.Key.Bytes.Span), skipInputValidation: true);
        }

        writer.WriteEndArray();
        writer.WriteEndObject();
    }

    public static int GetStatusCode(CacheFailure failure) => ApiError.From(failure).Status;
}
