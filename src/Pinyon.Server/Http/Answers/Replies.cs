using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Server.Access;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http.Answers;

/// <summary>Reports as JSON, and the error answers of all HTTP dialects: a status, and a reason as text.</summary>
/// <remarks>
/// The text of an error never comes from an exception: that may name members, their addresses, or what an origin said,
/// and is for the log.
/// </remarks>
internal static class Replies
{
    /// <summary>At most so many keys are listed; the count in the message is complete.</summary>
    private const int NamedKeys = 1_000;

    /// <summary>A reason may quote the request, which can be long; its middle is left out then.</summary>
    private const int LongestReason = 500;

    public static Task FaultAsync(HttpContext context, RequestFault fault)
    {
        context.Response.StatusCode = fault.Status;
        string reason = fault.Reason.Length > LongestReason
            ? $"{fault.Reason[..(LongestReason / 2)]}…{fault.Reason[^(LongestReason / 2)..]}"
            : fault.Reason;
        return LineAsync(context, Printable.Of(reason));
    }

    public static Task LineAsync(HttpContext context, string line)
    {
        context.Response.ContentType = "text/plain; charset=utf-8";
        return context.Response.WriteAsync(line + "\n", context.RequestAborted);
    }

    /// <summary>Answers with JSON and a newline: its first reader is a person at a terminal.</summary>
    public static async Task JsonAsync<T>(HttpContext context, T report, JsonTypeInfo<T> type)
    {
        await context.Response.WriteAsJsonAsync(report, type, cancellationToken: context.RequestAborted);
        await context.Response.WriteAsync("\n", context.RequestAborted);
    }

    public static Task WrongMethodAsync(HttpContext context, string allowed)
    {
        context.Response.Headers.Allow = allowed;
        string reason = $"{context.Request.Method} is not allowed on this path; it takes {allowed}.";
        return FaultAsync(context, new RequestFault(StatusCodes.Status405MethodNotAllowed, reason));
    }

    public static async Task FailedKeysAsync(HttpContext context, KeysFailedException keys)
    {
        context.Response.StatusCode = keys.Failed.Max(key => StatusOf(key.Error!.Failure));
        context.Response.ContentType = "application/json; charset=utf-8";
        await using var writer = new Utf8JsonWriter(context.Response.BodyWriter);
        writer.WriteStartObject();
        string reason = ReasonOf(keys.Failed[0].Error!.Failure);
        writer.WriteString("error", $"{keys.Failed.Count} of {keys.Count} keys were not stored. {reason}");
        writer.WriteStartArray("keys");
        foreach (BatchSetResult key in keys.Failed.Take(NamedKeys))
        {
            writer.WriteRawValue(JsonText.Quote(key.Key.Bytes.Span), skipInputValidation: true);
        }

        writer.WriteEndArray();
        writer.WriteEndObject();
    }

    /// <summary>Refuses a request for its token, as RFC 6750 has it.</summary>
    /// <param name="context">The request.</param>
    /// <param name="held">The rights of its token; null: it has none, or one that is not known.</param>
    /// <param name="needed">The right that it needs.</param>
    public static Task NoAccessAsync(HttpContext context, Rights? held, Rights needed)
    {
        string right = needed.ToString().ToLowerInvariant();
        bool isGiven = context.Request.Headers.Authorization.Count > 0;
        (int status, string challenge, string reason) = (held, isGiven) switch
        {
            (null, false) => (401, "Bearer", $"This needs a token with the right '{right}': send it in the header "
                + "'Authorization: Bearer TOKEN'."),
            (null, true) => (401, "Bearer error=\"invalid_token\"", "The token is not valid."),
            _ => (403, $"Bearer error=\"insufficient_scope\", scope=\"{right}\"",
                $"The token is valid, but lacks the right '{right}'."),
        };
        context.Response.Headers.WWWAuthenticate = challenge;
        return FaultAsync(context, new RequestFault(status, reason));
    }

    /// <summary>What a client learns of a failure.</summary>
    public static string ReasonOf(CacheFailure failure) => failure switch
    {
        CacheFailure.OwnerUnreachable => "The key's owner cannot be reached.",
        CacheFailure.TimedOut => "The request was not answered in time.",
        CacheFailure.TooLarge => "The value is larger than its owner can keep.",
        CacheFailure.Late => "The write reached the key's owner too late, and was not applied.",
        CacheFailure.NoOwner => "The nodes do not agree on who owns the key. Try again.",
        CacheFailure.NoSuchGroup => "The key's owner does not have this group.",
        CacheFailure.LoadFailed => "The value could not be loaded.",
        CacheFailure.Busy => "Too many requests are waiting. Try again.",
        CacheFailure.OutcomeUnknown => "Whether the write was applied is not known. Read the key before you try again.",
        CacheFailure.NotANumber => "The value is not a decimal integer of 64 bits.",
        CacheFailure.Overflow => "The sum does not fit into 64 bits.",
        _ => "The key's owner gave no usable answer.",
    };

    public static int StatusOf(CacheFailure failure) => failure switch
    {
        CacheFailure.TooLarge => StatusCodes.Status413PayloadTooLarge,
        CacheFailure.OwnerUnreachable or CacheFailure.NoOwner => StatusCodes.Status503ServiceUnavailable,
        CacheFailure.Busy => StatusCodes.Status503ServiceUnavailable,
        CacheFailure.TimedOut or CacheFailure.Late => StatusCodes.Status504GatewayTimeout,
        _ => StatusCodes.Status502BadGateway,
    };
}
