using System.Net.Http.Headers;

namespace Pinyon.Server.Loaders;

/// <summary>A request to a web origin, which changes with each redirect, and what its responses have said.</summary>
internal sealed class OriginRequest(Uri address)
{
    public Uri Address { get; set; } = address;

    public HttpValidator? Validator { get; set; }

    /// <summary>The requested bytes of the uncompressed value, or null for the whole value.</summary>
    public RangeHeaderValue? Range { get; init; }

    /// <summary>Whether a redirect has led to another host. No later request has the group's headers.</summary>
    public bool HasLeftOrigin { get; set; }

    public int Redirects { get; set; }

    /// <summary>The freshness of the last response, and of the redirects that restrict it.</summary>
    public List<Freshness> Hops { get; } = [];

    /// <summary>The tags of all responses.</summary>
    public List<string> Tags { get; } = [];

    public DateTimeOffset ReceivedAt { get; set; }
}
