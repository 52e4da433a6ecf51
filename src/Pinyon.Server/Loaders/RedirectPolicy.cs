using System.Net;

namespace Pinyon.Server.Loaders;

/// <summary>Decides which redirects of a web origin are followed.</summary>
/// <remarks>
/// A service answers an expired token with a temporary redirect to its login page, which must not become a value. With
/// credentials, a temporary redirect must therefore stay in the template's folder. The folder <c>/</c> does not count,
/// because it has the login page too. A renamed resource has a permanent redirect, which may go anywhere on the origin.
/// Every other redirect needs an allowed target, including each one that another host sends.
/// </remarks>
internal sealed class RedirectPolicy(OriginUrlTemplate origin, IReadOnlyList<Uri> allowedTargets, bool hasCredentials)
{
    private readonly Uri _folder = new(origin.Server + origin.Folder);

    /// <summary>Returns the absolute URL to which a response redirects, or null if it is no valid redirect.</summary>
    public static Uri? GetTarget(Uri address, HttpResponseMessage response)
    {
        bool isRedirect = (int)response.StatusCode is 300 or 301 or 302 or 303 or 307 or 308;
        if (!isRedirect || response.Headers.Location is not { } location) return null;

        // Parse the address again, because a relative URL cannot be resolved against one that is not canonicalized.
        return Uri.TryCreate(new Uri(address.OriginalString), location, out Uri? target) ? target : null;
    }

    public static bool IsPermanent(HttpStatusCode status) =>
        status is HttpStatusCode.Moved or HttpStatusCode.PermanentRedirect;

    /// <summary>Returns the scheme, host and port of a URL. The rest can contain a signature or a password.</summary>
    public static string GetServer(Uri url) => $"{url.Scheme}://{url.Authority}";

    /// <summary>Returns the failure of a load whose redirect is refused, or null if it is followed.</summary>
    /// <param name="target">The result of <see cref="GetTarget"/>.</param>
    /// <param name="status">The status of the redirect.</param>
    /// <param name="hasLeftOrigin">Whether an earlier redirect of this load has led to another host.</param>
    public LoadResult? FindRefusal(Uri target, HttpStatusCode status, bool hasLeftOrigin)
    {
        if (allowedTargets.Any(allowed => Contains(allowed, target))) return null;
        if (hasLeftOrigin || !origin.IsSameOrigin(target))
        {
            string server = GetServer(target);
            return StatusRule.NeedsOption(!hasLeftOrigin && HasSameHost(_folder, target)
                ? $"The origin redirected to another scheme or port of its host, {server}. Write the final URL in "
                    + "From, because the target of such a redirect would receive none of the group's headers."
                : $"The origin redirected to {server}, which the group does not allow. Unless that is a login page, "
                    + $"set redirect-targets={server}/ to follow it with none of the group's headers.");
        }

        bool isInFolder = origin.Folder is not "/" && Contains(_folder, target);
        if (!hasCredentials || IsPermanent(status) || isInFolder) return null;
        string folder = string.Concat(target.Segments.TakeWhile(IsHarmlessFolder));
        return StatusRule.NeedsOption(
            "The origin redirected temporarily to what may be its login page. Check the group's credentials. If that "
            + $"page is the value, set redirect-targets={folder} to follow it.");
    }

    // A segment of a path can be a signature too.
    private static bool IsHarmlessFolder(string segment) =>
        segment.EndsWith('/') && SecretRedactor.Redact(segment) == segment;

    // Uri has normalized case, default ports and dot segments, except those that only a lenient server would find.
    private static bool Contains(Uri folder, Uri url)
    {
        bool isSameServer = (url.Scheme, url.Port) == (folder.Scheme, folder.Port) && HasSameHost(folder, url);
        if (!isSameServer || url.UserInfo is not "") return false;
        if (OriginUrlTemplate.CountDotSegments(url.AbsolutePath) != 0) return false;

        string[] prefix = GetSegments(folder.AbsolutePath.TrimEnd('/'));
        return GetSegments(url.AbsolutePath).AsSpan().StartsWith(prefix);
    }

    private static bool HasSameHost(Uri first, Uri second)
    {
        try
        {
            return first.IdnHost == second.IdnHost;
        }
        catch (UriFormatException)
        {
            return false; // The name has no ASCII form.
        }
    }

    private static string[] GetSegments(string path) => Array.ConvertAll(path.Split('/'), Uri.UnescapeDataString);
}
