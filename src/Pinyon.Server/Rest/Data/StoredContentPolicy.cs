using Pinyon.Server.Api;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// Prevents browsers from executing a stored value as a page, script or service worker of the node's origin. Such code
/// could read the dashboard's token and call the API.
/// </summary>
internal static class StoredContentPolicy
{
    /// <summary>Sets the content type of a response, and the headers that make the content type harmless.</summary>
    /// <exception cref="ApiException">A browser has requested the value in order to execute it.</exception>
    public static void SetContentType(HttpContext context, string contentType)
    {
        IHeaderDictionary headers = context.Response.Headers;
        headers.ContentType = contentType;
        headers.XContentTypeOptions = "nosniff";

        // A browser that may not guess another type never executes these two, so they need no further headers.
        if (contentType is "application/octet-stream" or "application/json") return;

        if (IsRequestForCode(context.Request.Headers))
        {
            throw new ApiException(ApiError.PermissionDenied, "A stored value cannot be used as a script or style.");
        }

        headers.ContentSecurityPolicy = "sandbox; default-src 'none'";
        headers["Cross-Origin-Resource-Policy"] = "same-origin";
    }

    private static bool IsRequestForCode(IHeaderDictionary headers) =>
        headers.ContainsKey("Service-Worker")
        || headers["Sec-Fetch-Dest"] is
            ["script" or "serviceworker" or "sharedworker" or "worker" or "audioworklet" or "paintworklet" or "style"];
}
