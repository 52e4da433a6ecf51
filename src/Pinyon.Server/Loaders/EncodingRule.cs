using System.Net.Http.Headers;

namespace Pinyon.Server.Loaders;

/// <summary>Decides which encodings a web origin is asked for, and whether a body is decoded.</summary>
/// <remarks>
/// <c>Content-Encoding</c> has two meanings: a web server compresses a body for the transfer, but an object store
/// labels an object that is stored compressed. The cache stores no encoding, so the first kind must be decoded, while
/// the second may have to keep its bytes. With <c>no-transform</c>, the origin is therefore asked for <c>identity</c>,
/// which ends the first kind. Only the group's option can decide about a body that is still encoded.
/// </remarks>
internal sealed class EncodingRule(EncodedBodyHandling? handling)
{
    public const string Identity = "identity";

    private volatile bool _asksForIdentity = handling is not null;

    /// <summary>The failure for a response that <see cref="IsAmbiguous"/> despite <c>identity</c>.</summary>
    public static LoadResult StaysEncoded { get; } = StatusRule.NeedsOption(
        "The origin's response stays encoded (content-encoding), and has no-transform. Set content-encoding=keep to "
        + "store its bytes as they are, or content-encoding=decode to decompress them.");

    /// <summary>The value of <c>Accept-Encoding</c> for the next request.</summary>
    public string AcceptedEncodings => _asksForIdentity ? Identity : ContentDecoder.AcceptedEncodings;

    public void AskForIdentity() => _asksForIdentity = true;

    /// <summary>Returns whether the body of a response may be neither decoded nor kept without an option.</summary>
    public bool IsAmbiguous(HttpResponseMessage response) => handling is null
        && response.IsSuccessStatusCode
        && GetEncodings(response.Content.Headers) is not []
        && response.Headers.GetDirectives("Cache-Control").Contains("no-transform");

    /// <summary>Leaves only the encodings that must be decoded, and makes the content type fit the value.</summary>
    public void Apply(HttpContentHeaders headers)
    {
        string[] encodings = GetEncodings(headers);
        headers.ContentEncoding.Clear();
        if (handling is not EncodedBodyHandling.Keep)
        {
            foreach (string encoding in encodings) headers.ContentEncoding.Add(encoding);
        }
        else if (encodings is [.., string outermost])
        {
            headers.ContentType = new MediaTypeHeaderValue(outermost switch
            {
                "gzip" or "x-gzip" => "application/gzip",
                "zstd" => "application/zstd",
                _ => "application/octet-stream",
            });
        }
    }

    // An S3 store can return the encoding of the upload, and some servers put the character set into this header.
    private static string[] GetEncodings(HttpContentHeaders headers) =>
    [
        .. headers.ContentEncoding.Select(encoding => encoding.ToLowerInvariant())
            .Where(encoding => encoding is not (Identity or "aws-chunked" or "utf-8")),
    ];
}
