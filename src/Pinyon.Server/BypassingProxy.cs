using System.Net;

namespace Pinyon.Server;

/// <summary>Follows other proxy settings, except for the URLs that <paramref name="isDirect"/> accepts.</summary>
internal sealed class BypassingProxy(IWebProxy inner, Func<Uri, bool> isDirect) : IWebProxy
{
    public ICredentials? Credentials
    {
        get => inner.Credentials;
        set => inner.Credentials = value;
    }

    /// <summary>
    /// Returns a proxy that is bypassed for loopback addresses, which would mean the proxy's own machine, and for the
    /// hosts in <c>no_proxy</c>. The platform itself ignores <c>*</c>, subdomains and networks in that list.
    /// </summary>
    public static BypassingProxy Create(IWebProxy system, string? noProxy)
    {
        string[] entries = (noProxy ?? "").Split([',', ' '], StringSplitOptions.RemoveEmptyEntries);
        return new(system, url => url.IsLoopback || Array.Exists(entries, entry => Matches(entry, url)));
    }

    public Uri? GetProxy(Uri destination) => IsBypassed(destination) ? null : inner.GetProxy(destination);

    public bool IsBypassed(Uri host) => isDirect(host) || inner.IsBypassed(host);

    private static bool Matches(string entry, Uri url)
    {
        if (entry is "*") return true;
        if (IPAddress.TryParse(url.Host, out IPAddress? address))
        {
            return IPNetwork.TryParse(entry, out IPNetwork network) && network.Contains(address);
        }

        return $".{url.Host}".EndsWith($".{entry.TrimStart('*', '.')}", StringComparison.OrdinalIgnoreCase);
    }
}
