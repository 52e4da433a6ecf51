using System.Net;
using System.Net.Http.Headers;
using System.Text.Unicode;
using System.Web;
using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.Signing;
using Pinyon.Values;

namespace Pinyon.Server.Loaders.S3;

/// <summary>
/// Signs the requests for an origin's objects with AWS Signature Version 4. A redirect to another host, or out of the
/// template's folder, is sent unsigned.
/// </summary>
internal sealed class S3Signer(S3Bucket bucket, OriginUrlTemplate origin, HttpMessageHandler inner, TimeProvider time)
    : DelegatingHandler(inner)
{
    private readonly AwsCredentialCache _credentials = new(bucket.Region, time);
    private readonly RegionEndpoint _region = RegionEndpoint.GetBySystemName(bucket.Region);
    private readonly int _bucketPathLength = new Uri(bucket.Url).AbsolutePath.Length;

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        // Parse the address again, because the SDK needs one that is canonicalized.
        var url = new Uri(request.RequestUri!.OriginalString);
        if (!origin.IsSameOrigin(url) || !url.AbsolutePath.StartsWith(origin.Folder, StringComparison.Ordinal))
        {
            return await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        }

        if (!NamesObject(url)) return new HttpResponseMessage(HttpStatusCode.NotFound);
        AwsCredentialCache.Lookup lookup = await _credentials.GetAsync(cancellationToken).ConfigureAwait(false);
        if (lookup.Credentials is null)
        {
            return new S3Failure(
                OriginFault.Denied, $"The request to the origin failed: it cannot be signed. {lookup.Error}");
        }

        Sign(request, url, lookup.Credentials);
        HttpResponseMessage response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        return await S3Failure.ReplaceAsync(response, bucket, cancellationToken).ConfigureAwait(false);
    }

    // An object's name is UTF-8. A store can answer a name that has only slashes with a listing of the bucket.
    private bool NamesObject(Uri url)
    {
        byte[] name = HttpUtility.UrlDecodeToBytes(url.AbsolutePath[_bucketPathLength..]);
        return Utf8.IsValid(name) && name.ContainsAnyExcept((byte)'/');
    }

    private void Sign(HttpRequestMessage request, Uri url, AWSCredentials credentials)
    {
        // S3 requires only its own headers to be signed. A proxy may change others, such as Accept-Encoding.
        var signed = new AWSSigningRequest { HttpMethod = request.Method, RequestUri = url };
        foreach ((string name, HeaderStringValues values) in request.Headers.NonValidated)
        {
            if (name.StartsWith("x-amz-", StringComparison.OrdinalIgnoreCase)) signed.Headers[name] = values.ToString();
        }

        var parameters = new AWSSigV4Parameters
        {
            Credentials = credentials,
            Region = _region,
            Service = "s3",
            SignedAt = time.GetUtcNow().UtcDateTime,
        };
        foreach ((string name, string value) in AWSSigV4Signer.Sign(signed, parameters).Headers)
        {
            request.Headers.Remove(name);
            request.Headers.TryAddWithoutValidation(name, value);
        }
    }
}
