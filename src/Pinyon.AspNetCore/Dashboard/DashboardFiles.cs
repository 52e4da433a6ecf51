using Microsoft.AspNetCore.Http;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Serves the dashboard's static files (HTML, CSS and JavaScript), which are embedded in this assembly unmodified.
/// </summary>
internal static class DashboardFiles
{
    /// <summary>
    /// The Content-Security-Policy header of the dashboard. It allows only the dashboard's own files, and uses Trusted
    /// Types to make the browser refuse to turn any string into HTML.
    /// </summary>
    private const string SecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        + "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
        + "require-trusted-types-for 'script'; trusted-types 'none'";

    /// <summary>
    /// The paths of the static files, relative to the dashboard's base path. The empty path serves <c>index.html</c>.
    /// </summary>
    public static readonly string[] Names =
    [
        "", "style.css", "icon.svg", "main.js", "api.js", "feed.js", "session.js", "view.js", "analysis.js", "ring.js",
        "charts.js", "keys.js", "lookup.js",
    ];

    public static async Task SendAsync(HttpContext context, string name)
    {
        HttpResponse response = context.Response;
        string lastSegment = (context.Request.PathBase + context.Request.Path).ToUriComponent().Split('/')[^1];
        if (name.Length == 0 && lastSegment.Length > 0)
        {
            // Add the trailing slash that the page's relative links need. The redirect is relative too, so it works
            // behind any proxy prefix.
            response.Redirect($"./{lastSegment}/");
            return;
        }

        await using Stream file = typeof(DashboardFiles).Assembly
            .GetManifestResourceStream($"dashboard/{(name.Length == 0 ? "index.html" : name)}")!;
        response.ContentType = GetContentType(name);
        response.ContentLength = file.Length;
        response.Headers.ContentSecurityPolicy = SecurityPolicy;
        response.Headers.XContentTypeOptions = "nosniff";
        response.Headers.CacheControl = "no-cache";
        await file.CopyToAsync(response.Body, context.RequestAborted);
    }

    private static string GetContentType(string name) => Path.GetExtension(name) switch
    {
        ".js" => "text/javascript; charset=utf-8",
        ".css" => "text/css; charset=utf-8",
        ".svg" => "image/svg+xml",
        _ => "text/html; charset=utf-8",
    };
}
