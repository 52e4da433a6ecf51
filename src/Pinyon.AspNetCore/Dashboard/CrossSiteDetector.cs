using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Detects HTTP requests that a browser sends on behalf of a web page from another origin (cross-site request forgery).
/// </summary>
/// <remarks>
/// The detection uses headers that a web page cannot set. Clients other than browsers do not send them, and are not
/// affected. Another port of the same host counts as another origin. See the W3C's Fetch Metadata Request Headers.
/// </remarks>
internal static class CrossSiteDetector
{
    public const string RefusalMessage =
        "Requests from the pages of other web sites are refused. Call the node from a program, such as your backend.";

    private const string FetchSiteHeader = "Sec-Fetch-Site";
    private const string PrefetchHeader = "Sec-Purpose";

    /// <summary>
    /// A header that the dashboard's script sends. A page from another origin can send it only with a CORS permission,
    /// so it identifies the dashboard even behind a proxy that replaces the <c>Host</c> header.
    /// </summary>
    private const string DashboardHeader = "Pinyon-Dashboard";

    /// <summary>Returns true if a browser reports that a page from another origin caused the request.</summary>
    public static bool IsCrossSite(IHeaderDictionary headers)
    {
        StringValues site = headers[FetchSiteHeader];
        if (site.Count > 0) return site is not ["same-origin" or "none"];

        // Fall back to Origin, because browsers send Sec-Fetch-Site only over HTTPS and to localhost.
        if (headers.Origin.Count == 0 || headers.ContainsKey(DashboardHeader)) return false;
        return !IsOwnUrl(headers.Origin, headers);
    }

    /// <summary>
    /// Returns true if a browser sent the request with neither of the headers that <see cref="IsCrossSite"/> checks,
    /// and without a referrer from this origin. A page can cause such a request over plain HTTP with an image or a
    /// link, so the request must not change anything. The same applies to a prefetch, which a browser can report as
    /// the user's own navigation although a page requested it.
    /// </summary>
    public static bool IsFromUnknownPage(IHeaderDictionary headers)
    {
        if (headers.ContainsKey(PrefetchHeader)) return true;
        if (headers.ContainsKey(FetchSiteHeader) || headers.Origin.Count > 0) return false;
        if (headers.Referer.Count > 0) return !IsOwnUrl(headers.Referer, headers);

        // Require Accept-Language too, because some programs, such as PowerShell, also call themselves Mozilla.
        return headers.AcceptLanguage.Count > 0
            && headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal);
    }

    /// <summary>Returns true if the browser will display the response as a page, as after a click on a link.</summary>
    public static bool IsNavigation(IHeaderDictionary headers) => headers["Sec-Fetch-Mode"] is ["navigate"];

    private static bool IsOwnUrl(StringValues text, IHeaderDictionary headers)
    {
        if (!Uri.TryCreate(text, UriKind.Absolute, out Uri? url) || url.Authority.Length == 0) return false;
        return url.Authority.Equals(headers.Host, StringComparison.OrdinalIgnoreCase)
            || url.Authority.Equals(headers["X-Forwarded-Host"], StringComparison.OrdinalIgnoreCase);
    }
}
