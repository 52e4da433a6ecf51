using System.Globalization;
using HeaderUtilities = Microsoft.Net.Http.Headers.HeaderUtilities;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Computes how an origin's HTTP response may be cached, following the rules of RFC 9111 for a shared cache.
/// </summary>
internal static class FreshnessCalculator
{
    // The first rule that applies determines the freshness lifetime (with the sections of RFC 9111):
    //
    //   no-store, private, Vary: *               neither cached nor shared between callers   5.2.2, 4.1
    //   no-cache without names of headers        zero, so every read asks the origin         5.2.2.4
    //   s-maxage, otherwise max-age              that many seconds                           4.2.1
    //   Expires                                  the time from Date until Expires            5.3
    //   none of these                            the group's time to live                    4.2.2
    //
    // No header is stored, so no-cache="set-cookie" restricts nothing. In CDN-Cache-Control (RFC 9213) and
    // Surrogate-Control, no-store and private always apply, but the other directives only if the group asks for them.
    // They then replace those of Cache-Control. The group's override replaces the remaining lifetimes.
    //
    // The age that the response already has on arrival is subtracted (4.2.3). If a value is malformed, or is given
    // twice with different values, the response is treated as stale. Section 4.2.1 allows either choice, and the other
    // one could cache a response that must not be cached.

    /// <summary>
    /// The maximum freshness lifetime in seconds, about 68 years. Larger values in a header are capped at this one (RFC
    /// 9111, section 1.2.2).
    /// </summary>
    private const long MaxSeconds = int.MaxValue;

    /// <summary>The headers that address a CDN, from the highest precedence to the lowest.</summary>
    private static readonly string[] CdnHeaders = ["CDN-Cache-Control", "Surrogate-Control"];

    /// <summary>Returns the freshness that the headers of a response specify.</summary>
    /// <param name="response">The origin's response.</param>
    /// <param name="received">The time at which the response arrived.</param>
    /// <param name="delay">The time between sending the request and receiving the response.</param>
    /// <param name="rules">The group's options.</param>
    public static Freshness Calculate(
        HttpResponseMessage response, DateTimeOffset received, TimeSpan delay, ResponseRules rules)
    {
        CacheOverride required = GetRequiredOverride(response);
        if (required <= rules.OverrideCacheHeaders) required = CacheOverride.Off;
        CacheControlDirectives? control = rules.CdnMaxAge ? FindCdnDirectives(response) : null;
        if (control is null && rules.OverrideCacheHeaders >= CacheOverride.On)
        {
            return Freshness.Unspecified with { RequiredOverride = required };
        }

        control ??= response.Headers.GetDirectives("Cache-Control");
        TimeSpan? lifetime = GetRemainingLifetime(response, control, received, delay);
        return new Freshness(required, lifetime, GetStaleIfError(control), GetStaleWhileRevalidate(control));
    }

    /// <summary>Returns the directives of the first header for CDNs that gives a lifetime, or null.</summary>
    public static CacheControlDirectives? FindCdnDirectives(HttpResponseMessage response) => CdnHeaders
        .Select(response.Headers.GetDirectives)
        .FirstOrDefault(control => control.Contains("max-age") || HasNoCache(control));

    private static CacheOverride GetRequiredOverride(HttpResponseMessage response)
    {
        var control = CacheControlDirectives.Parse(
            CdnHeaders.Append("Cache-Control").SelectMany(response.Headers.GetLines));
        bool varies = response.Headers.GetLines("Vary").Any(text => text.Split(',').Any(name => name.Trim() == "*"));
        if (varies || control.Contains("no-store")) return CacheOverride.NoStore;
        return control.Contains("private") ? CacheOverride.Private : CacheOverride.Off;
    }

    private static bool HasNoCache(CacheControlDirectives control) => control["no-cache"].Contains("");

    private static bool RequiresRevalidation(CacheControlDirectives control) =>
        control.Contains("must-revalidate") || control.Contains("proxy-revalidate") || HasNoCache(control);

    // Returns null if the group's setting applies. s-maxage implies proxy-revalidate (section 5.2.2.10), but an origin
    // that sends it together with stale-if-error (RFC 5861) has asked for stale values explicitly.
    private static TimeSpan? GetStaleIfError(CacheControlDirectives control)
    {
        if (RequiresRevalidation(control)) return TimeSpan.Zero;
        if (control.Contains("stale-if-error")) return ParseSeconds(control["stale-if-error"]);
        return control.Contains("s-maxage") ? TimeSpan.Zero : null;
    }

    private static TimeSpan GetStaleWhileRevalidate(CacheControlDirectives control) =>
        RequiresRevalidation(control) ? TimeSpan.Zero : ParseSeconds(control["stale-while-revalidate"]);

    // Returns the freshness lifetime minus the response's age, or null if the headers specify no lifetime.
    private static TimeSpan? GetRemainingLifetime(
        HttpResponseMessage response, CacheControlDirectives control, DateTimeOffset received, TimeSpan delay)
    {
        DateTimeOffset date = response.Headers.GetLines("Date") is [{ } text]
            ? ParseDate(text, received) ?? received
            : received;
        TimeSpan? lifetime = GetLifetime(response, control, date);
        if (lifetime is null) return null;

        TimeSpan apparentAge = received - date;
        TimeSpan correctedAge = ParseAge(response.Headers.GetLines("Age")) + delay;
        return lifetime.Value - (apparentAge > correctedAge ? apparentAge : correctedAge);
    }

    private static TimeSpan? GetLifetime(
        HttpResponseMessage response, CacheControlDirectives control, DateTimeOffset date)
    {
        if (HasNoCache(control)) return TimeSpan.Zero;
        if (control.Contains("s-maxage")) return ParseSeconds(control["s-maxage"]);

        // In Surrogate-Control, a plus sign adds a time in which a stale value may be served. It is not used.
        if (control.Contains("max-age")) return ParseSeconds([.. control["max-age"].Select(age => age.Split('+')[0])]);
        string[] expires = response.Content.Headers.GetLines("Expires");
        return expires.Length > 0 ? GetLifetimeFromExpires(expires, date) : null;
    }

    private static TimeSpan ParseSeconds(IReadOnlyList<string> values) =>
        values is [{ Length: > 0 } text] && !text.AsSpan().ContainsAnyExceptInRange('0', '9')
            ? TimeSpan.FromSeconds(long.TryParse(text, out long seconds) ? Math.Min(seconds, MaxSeconds) : MaxSeconds)
            : TimeSpan.Zero;

    private static TimeSpan GetLifetimeFromExpires(string[] expires, DateTimeOffset date) =>
        expires is [{ } text] && ParseDate(text, date) is { } end ? end - date : TimeSpan.Zero;

    // Parses the Age header. Only its first value is used, and a malformed value counts as zero (RFC 9111, section
    // 5.1).
    private static TimeSpan ParseAge(string[] values) =>
        values.Length == 0 ? TimeSpan.Zero : ParseSeconds([values[0].Split(',')[0].Trim()]);

    private static DateTimeOffset? ParseDate(string text, DateTimeOffset now)
    {
        if (HeaderUtilities.TryParseDate(text, out DateTimeOffset date)) return date;

        // The platform ends the two-digit years at 2049, but RFC 9110 (section 5.6.7) ends them 50 years from now.
        var format = new DateTimeFormatInfo { Calendar = new GregorianCalendar() };
        format.Calendar.TwoDigitYearMax = Math.Clamp(now.Year + 50, 99, DateTime.MaxValue.Year);
        const string Rfc850 = "dddd, dd-MMM-yy HH:mm:ss 'GMT'";
        bool isValid = DateTimeOffset.TryParseExact(text, Rfc850, format, DateTimeStyles.AssumeUniversal, out date);
        return isValid ? date : null;
    }
}
