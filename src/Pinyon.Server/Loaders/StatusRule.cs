using System.Net;
using Microsoft.AspNetCore.WebUtilities;
using Pinyon.Server.Loaders.S3;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>Classifies the response of a web origin that is neither a value nor a redirect.</summary>
internal static class StatusRule
{
    // The first rule that applies determines the result:
    //
    //   an error of a whole S3 bucket                an outage
    //   an error that a proxy marks as its own       an outage, because it says nothing about the key
    //   429, or 403 with the headers of a limit      an outage
    //   404, 410, and the group's further statuses   not found
    //   401 to a request with credentials            an outage, because they may be in the middle of their renewal
    //   other 4xx, except 408                        a refusal, which removes the cached value
    //   anything else                                an outage

    private const string ForbiddenAdvice = $" {OriginErrors.NotFoundHint}. Otherwise, check the group's credentials.";

    private const string S3ForbiddenAdvice =
        $" {OriginErrors.NotFoundHint}. With s3:ListBucket, it gets 404 instead. An object needs s3:GetObject.";

    public static LoadResult Classify(HttpResponseMessage response, HttpLoaderOptions options)
    {
        int status = (int)response.StatusCode;
        string message = Describe(status);
        string forbiddenAdvice = options.Bucket is null ? ForbiddenAdvice : S3ForbiddenAdvice;
        return status switch
        {
            _ when response is S3Failure failure => failure.Result,
            _ when IsProxyError(response) => Unreachable(
                $"A proxy responded with {status} instead of the origin. "
                + "To reach the origin directly, add its host to no_proxy."),
            403 when IsRateLimit(response) => LoadResult.Failed($"{message} {OriginErrors.RateLimit}."),
            404 or 410 => LoadResult.NotFound,
            _ when options.Rules.NotFoundStatuses.Contains(status) => LoadResult.NotFound,
            401 when options.HasCredentials => Denied(LoadResult.Failed($"{message} Check the group's credentials.")),
            401 => Denied(LoadResult.Refused(message)),
            403 => LoadResult.Refused(message + forbiddenAdvice) with { Fault = OriginFault.Quirk },
            _ when IsRefusal(status) => LoadResult.Refused(message),
            _ => LoadResult.Failed(message),
        };
    }

    // Use the standard reason phrase, because the origin's own phrase can quote credentials from the URL.
    public static string Describe(int status) => OriginErrors.Describe(status, ReasonPhrases.GetReasonPhrase(status));

    /// <summary>Returns whether a status is an answer about the key, and no outage.</summary>
    public static bool IsRefusal(int status) => status is >= 400 and < 500 and not (408 or 429);

    /// <summary>Returns whether a response asks for fewer requests. GitHub does that with 403.</summary>
    public static bool IsRateLimit(HttpResponseMessage response)
    {
        if (response.StatusCode is not HttpStatusCode.Forbidden)
        {
            return response.StatusCode is HttpStatusCode.TooManyRequests;
        }

        return GetItems(response, "Retry-After").Any()
            || GetItems(response, "X-RateLimit-Remaining").Contains("0")
            || GetItems(response, "RateLimit-Remaining").Contains("0")
            || GetItems(response, "RateLimit").Any(parameter => parameter is "r=0" or "remaining=0");
    }

    public static LoadResult Unreachable(string message) =>
        LoadResult.Failed(message) with { Fault = OriginFault.Unreachable };

    /// <summary>Returns an outage whose message names the option that can end it.</summary>
    public static LoadResult NeedsOption(string text) => LoadResult.Failed(text) with { Fault = OriginFault.Quirk };

    private static LoadResult Denied(LoadResult failure) => failure with { Fault = OriginFault.Denied };

    // RFC 9209 defines the parameter "error" of Proxy-Status. Squid has its own header instead.
    private static bool IsProxyError(HttpResponseMessage response) => response.Headers.Contains("X-Squid-Error")
        || GetItems(response, "Proxy-Status").Any(item => item.StartsWith("error=", StringComparison.Ordinal));

    /// <summary>Returns the items and the parameters of a header that is a list.</summary>
    private static IEnumerable<string> GetItems(HttpResponseMessage response, string name) =>
        response.Headers.GetLines(name).SelectMany(line => line.Split([',', ';'], StringSplitOptions.TrimEntries));
}
