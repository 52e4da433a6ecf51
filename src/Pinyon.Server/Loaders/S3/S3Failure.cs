using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using Pinyon.Values;

namespace Pinyon.Server.Loaders.S3;

/// <summary>Stands for an error of S3 that concerns the whole bucket, and is therefore an outage.</summary>
/// <remarks>
/// S3 reports these errors with the same statuses as a missing or forbidden key, and only the code in the body tells
/// them apart. No other text of the body is used, because it can quote the request's token.
/// </remarks>
internal sealed partial class S3Failure(OriginFault fault, string message)
    : HttpResponseMessage(HttpStatusCode.BadGateway)
{
    /// <summary>The length of the body's start that is searched for the code.</summary>
    private const int MaxBodyBytes = 1024;

    public LoadResult Result => LoadResult.Failed(message) with { Fault = fault };

    /// <summary>Returns the failure that a response reports, and disposes the response, or else returns it.</summary>
    public static async Task<HttpResponseMessage> ReplaceAsync(
        HttpResponseMessage response, S3Bucket bucket, CancellationToken cancellationToken)
    {
        int status = (int)response.StatusCode;
        if (status is not (301 or 400 or 403 or 404)) return response;

        // A failed or canceled read closes the connection, so the response then holds nothing.
        byte[] start = new byte[MaxBodyBytes];
        Stream body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        int length = await body.ReadAtLeastAsync(start, start.Length, throwOnEndOfStream: false, cancellationToken)
            .ConfigureAwait(false);
        string code = ErrorCode().Match(Encoding.UTF8.GetString(start, 0, length)).Groups["code"].Value;
        string[] regions = status is 301 or 400 ? response.Headers.GetLines("x-amz-bucket-region") : [];
        string? otherRegion = Array.Find(regions, region => region != bucket.Region && S3Bucket.IsLabel(region));
        if (Explain(code, otherRegion, bucket) is not (OriginFault fault, string advice)) return response;

        response.Dispose();
        return new S3Failure(fault, $"{StatusRule.Describe(status)} {advice}");
    }

    private static (OriginFault, string)? Explain(string code, string? otherRegion, S3Bucket bucket) => code switch
    {
        _ when otherRegion is not null =>
            (OriginFault.Error, $"The bucket is not in the region {bucket.Region}. Set region={otherRegion}."),
        "PermanentRedirect" or "AuthorizationHeaderMalformed" or "IllegalLocationConstraintException" =>
            (OriginFault.Error, $"It does not serve the bucket in {bucket.Region}. Correct region or endpoint."),
        "NoSuchBucket" or "InvalidBucketName" =>
            (OriginFault.Error, $"The bucket {bucket.Name} does not exist. Correct its name, or the endpoint."),
        "RequestTimeTooSkewed" =>
            (OriginFault.Error, "It rejects the signature's time. Synchronize the clocks of the node and the store."),
        "InvalidAccessKeyId" or "SignatureDoesNotMatch" or "ExpiredToken" or "InvalidToken" or "TokenRefreshRequired" =>
            (OriginFault.Denied, $"It rejects the node's AWS credentials ({code}). Replace them."),
        _ => null,
    };

    [GeneratedRegex(@"<Code>(?<code>\w+)</Code>", RegexOptions.None, 1000)]
    private static partial Regex ErrorCode();
}
