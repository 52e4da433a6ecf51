using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Helper methods that write the responses that all HTTP APIs share: JSON reports, and errors with a status code and a
/// plain-text reason.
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
        return WriteLineAsync(context, ControlCharacters.Escape(reason));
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
        string reason = GetReason(exception.Failed[0].Error!.Failure);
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

    /// <summary>Returns the error message that is sent to a client for a kind of cache failure.</summary>
    public static string GetReason(CacheFailure failure) => failure switch
    {
        CacheFailure.OwnerUnreachable => "The key's owner cannot be reached.",
        CacheFailure.TimedOut => "The request timed out.",
        CacheFailure.TooLarge => "The value is too large for the key's owner to store.",
        CacheFailure.DeadlineExceeded => "The write reached the key's owner after its deadline, and was not applied.",
        CacheFailure.OwnershipConflict => "The nodes do not agree on who owns the key. Try again.",
        CacheFailure.NoSuchGroup => "The key's owner cannot store this group.",
        CacheFailure.LoadFailed => "The value could not be loaded.",
        CacheFailure.Busy => "Too many requests are waiting. Try again.",
        CacheFailure.OutcomeUnknown => "The write may or may not have been applied. Read the key before you retry.",
        CacheFailure.NotANumber => "The value is not a 64-bit decimal integer.",
        CacheFailure.Overflow => "The sum does not fit into 64 bits.",
        _ => "The key's owner sent an invalid reply.",
    };

    public static int GetStatusCode(CacheFailure failure) => failure switch
    {
        CacheFailure.TooLarge => StatusCodes.Status413PayloadTooLarge,
        CacheFailure.OwnerUnreachable or CacheFailure.OwnershipConflict => StatusCodes.Status503ServiceUnavailable,
        CacheFailure.Busy => StatusCodes.Status503ServiceUnavailable,
        CacheFailure.TimedOut or CacheFailure.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
        _ => StatusCodes.Status502BadGateway,
    };
}
