using System.IO.Compression;
using System.IO.Pipelines;

namespace Pinyon.Server.Loaders;

/// <summary>Decompresses the body of an origin's response, and fails if the compressed data is incomplete.</summary>
/// <remarks>
/// The decompression streams report truncated data only because the project file turns on <c>UseStrictValidation</c>.
/// Even then, the automatic decompression of <see cref="HttpClient"/> would accept a body that ends before its first
/// byte, and would pass on unknown encodings unchecked.
/// </remarks>
internal static class ContentDecoder
{
    public const string AcceptedEncodings = "gzip, deflate, br, zstd";

    /// <summary>Limits the memory of a Zstandard decoder to the 8 MB that HTTP allows (RFC 9659).</summary>
    private static readonly ZstandardDecompressionOptions ZstandardOptions = new() { MaxWindowLog2 = 23 };

    /// <exception cref="InvalidDataException">The encoding is unknown, or the compressed data is empty.</exception>
    public static async Task<Stream> OpenAsync(HttpContent content, CancellationToken cancellationToken)
    {
        Stream body = await content.ReadAsStreamAsync(cancellationToken);
        string encoding = string.Join(',', content.Headers.ContentEncoding).ToLowerInvariant();
        if (encoding is "") return body;

        // Look at the first byte without consuming it.
        var reader = PipeReader.Create(body);
        ReadResult start = await reader.ReadAsync(cancellationToken);
        if (start.Buffer.IsEmpty) throw new InvalidDataException("The compressed data is missing.");
        bool hasZLibHeader = (start.Buffer.FirstSpan[0] & 0x0F) == 8;
        reader.AdvanceTo(start.Buffer.Start);

        return encoding switch
        {
            "gzip" or "x-gzip" => new GZipStream(reader.AsStream(), CompressionMode.Decompress),
            "br" => new BrotliStream(reader.AsStream(), CompressionMode.Decompress),
            "zstd" => new ZstandardStream(reader.AsStream(), ZstandardOptions, leaveOpen: false),
            "deflate" when hasZLibHeader => new ZLibStream(reader.AsStream(), CompressionMode.Decompress),
            "deflate" => new DeflateStream(reader.AsStream(), CompressionMode.Decompress),
            _ => throw new InvalidDataException(
                $"Its Content-Encoding must be one of {AcceptedEncodings}, unless you set content-encoding=keep."),
        };
    }
}
