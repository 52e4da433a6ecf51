using System.Net;
using System.Net.Http.Headers;
using Pinyon.Server.Files;

namespace Pinyon.Server.Loaders;

/// <summary>Checks a web origin's response to a request for a range, and identifies the version of its file.</summary>
/// <remarks>The response itself must prove its version, because origins ignore <c>If-Match</c>.</remarks>
internal static class RangeResponse
{
    /// <summary>Returns whether a response is about the requested bytes, and no failure or missing key.</summary>
    public static bool IsAboutBytes(HttpResponseMessage response) =>
        response.IsSuccessStatusCode || response.StatusCode is HttpStatusCode.RequestedRangeNotSatisfiable;

    /// <summary>Returns why a response cannot be a part of a file, as a clause, or null if it can.</summary>
    public static string? FindObstacle(HttpResponseMessage response, OriginRequest request)
    {
        RangeItemHeaderValue wanted = request.Range!.Ranges.Single();
        ContentRangeHeaderValue? sent = response.Content.Headers.ContentRange;
        if (response.StatusCode is not HttpStatusCode.PartialContent) return "the origin ignores Range";
        if (response.Content.Headers.ContentEncoding.Count > 0) return "the origin sends it compressed";
        if (GetEntityTag(response) is "" or ['W', '/', ..]) return "the origin sends no strong ETag";

        bool isWanted = sent is { Unit: "bytes", Length: not null } && (sent.From, sent.To) == (wanted.From, wanted.To);
        return isWanted ? null : "the origin sends a wrong Content-Range";
    }

    /// <summary>Returns the length of the file of a response without an obstacle.</summary>
    public static long GetFileLength(HttpResponseMessage response) =>
        response.Content.Headers.ContentRange!.Length!.Value;

    /// <summary>Returns the version of the file of a response without an obstacle.</summary>
    /// <remarks>
    /// An ETag is unique only for one URL. After a redirect, only the path counts, because a signed query and the host
    /// of a mirror change with each request.
    /// </remarks>
    public static UInt128 GetVersion(HttpResponseMessage response, OriginRequest request, string originIdentity) =>
        IFileOrigin.HashVersion(
            request.Address.AbsolutePath, GetEntityTag(response), $"{GetFileLength(response)}", originIdentity);

    // The parsed header would be null for an ETag without quotes, which some stores send.
    private static string GetEntityTag(HttpResponseMessage response) =>
        string.Join(", ", response.Headers.GetLines("ETag"));
}
