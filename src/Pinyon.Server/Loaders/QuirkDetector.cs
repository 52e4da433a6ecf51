using Pinyon.Reports;
using Pinyon.Values;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Finds the quirks of a web origin that defeat the cache although its loads succeed, and names the option that helps.
/// A failed load names its option in its own message.
/// </summary>
internal sealed class QuirkDetector(ResponseRules rules, GroupOptions group, TimeProvider time)
{
    private const int MinUncachedLoads = 2;
    private const int MinDeniedLoads = 5;

    /// <summary>An origin may forbid caching some values. That is no problem while the group caches others.</summary>
    private static readonly TimeSpan UncachedQuietTime = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan DeniedQuietTime = TimeSpan.FromMinutes(1);

    // Concurrent loads may lose an update, which only delays the report.
    private volatile History _history = new(Latest: null, Count: 0, CachedAt: null);
    private volatile bool _ignoresOwnETags;

    /// <summary>A sentence about the quirk of the latest load, or null.</summary>
    public string? Note => _history.Latest is { } quirk ? $"The origin {quirk.Text}" : null;

    /// <summary>The quirks that have affected enough loads to be health problems.</summary>
    public IEnumerable<HealthProblem> FindProblems()
    {
        string subject = $"The origin of the group '{group.Name}'";
        History history = _history;
        if (history.Latest is { } quirk && history.Count >= quirk.MinLoads && IsReported(quirk, history.CachedAt))
        {
            yield return new HealthProblem(quirk.Code, $"{subject} {quirk.Text}");
        }

        if (!_ignoresOwnETags) yield break;
        yield return new HealthProblem(
            HealthProblem.OriginQuirk,
            $"{subject} sends unchanged values again instead of 304, because it alters the ETags of compressed "
            + "responses. Set content-encoding=decode to ask it for uncompressed ones.");
    }

    /// <summary>Records a load that has not failed.</summary>
    /// <param name="response">The last response of the load.</param>
    /// <param name="sent">The validator of the request, or null.</param>
    /// <param name="freshness">The freshness of all responses, with the group's override applied.</param>
    /// <param name="result">The result, with <paramref name="freshness"/> applied.</param>
    public void Record(HttpResponseMessage response, HttpValidator? sent, Freshness freshness, LoadResult result)
    {
        if (sent is not null && rules.ContentEncoding is null) _ignoresOwnETags = sent.IsIgnoredBy(response);

        int status = (int)response.StatusCode;
        bool isMissing = result.Status is LoadStatus.NotFound;
        if (isMissing && status is 404 or 410) return;

        Quirk? quirk = isMissing ? DescribeDenial(status) : FindCachingQuirk(response, freshness, result);
        History before = _history;
        int count = before.Latest?.Code == quirk?.Code ? Math.Min(before.Count + 1, MinDeniedLoads) : 1;
        _history = new History(quirk, count, quirk is null ? time.GetTimestamp() : before.CachedAt);
    }

    private static Quirk DescribeDenial(int status) => new(
        HealthProblem.OriginQuirk,
        $"has answered each of the latest loads with {status}, which not-found-statuses counts as a missing key. "
        + "Wrong credentials look the same, so run --check with a check-key that exists.",
        MinDeniedLoads,
        DeniedQuietTime);

    private Quirk? FindCachingQuirk(HttpResponseMessage response, Freshness freshness, LoadResult result)
    {
        if (freshness.IsPrivate)
        {
            string header = freshness.RequiredOverride is CacheOverride.Private ? "private" : "no-store or Vary: *";
            string level = freshness.RequiredOverride is CacheOverride.Private ? "private" : "no-store";
            string advice = $"sends {header}, so its values are not cached. If all clients of the group may share "
                + $"them, set override-cache-headers={level}.";
            return new Quirk(HealthProblem.UncachedOrigin, advice, MinUncachedLoads, UncachedQuietTime);
        }

        if (!freshness.IsUnusableOnArrival) return null;
        bool hasCdnLifetime = FreshnessCalculator.FindCdnDirectives(response) is not null;
        string fix = hasCdnLifetime switch
        {
            false => "Set override-cache-headers=on to use the group's lifetime instead.",
            true when rules.CdnMaxAge => "Set cdn-max-age=off and override-cache-headers=on to ignore its headers.",
            true => "Set cdn-max-age=on to use its lifetime for CDNs instead.",
        };
        string text = $"sends a header such as max-age=0 or no-cache, so every read asks it again. {fix}";
        bool defeatsLifetime = group is not { TimeToLive: null, RefreshAfter: null };
        if (defeatsLifetime) return new Quirk(HealthProblem.UncachedOrigin, text, MinUncachedLoads, TimeSpan.Zero);

        // A value that is stored and revalidated by every read is what the origin has asked for.
        int minLoads = result.IsCacheable ? int.MaxValue : MinUncachedLoads;
        return new Quirk(HealthProblem.UncachedOrigin, text, minLoads, UncachedQuietTime);
    }

    private bool IsReported(Quirk quirk, long? cachedAt)
    {
        if (quirk.Code is HealthProblem.UncachedOrigin && rules.OverrideCacheHeaders is CacheOverride.Off) return false;
        return cachedAt is not { } timestamp || time.GetElapsedTime(timestamp) >= quirk.QuietTime;
    }

    /// <summary>What was wrong with a load.</summary>
    /// <param name="Code">The code of its <see cref="HealthProblem"/>.</param>
    /// <param name="Text">The rest of a sentence that begins with "The origin", and the advice.</param>
    /// <param name="MinLoads">The number of consecutive loads with this code that make it a problem.</param>
    /// <param name="QuietTime">How long after the load of a cacheable value it is no problem.</param>
    private sealed record Quirk(string Code, string Text, int MinLoads, TimeSpan QuietTime);

    /// <summary>The latest loads.</summary>
    /// <param name="Latest">The quirk of the latest load, or null.</param>
    /// <param name="Count">The number of consecutive loads with that quirk's code.</param>
    /// <param name="CachedAt">The timestamp of the latest load without a quirk, or null.</param>
    private sealed record History(Quirk? Latest, int Count, long? CachedAt);
}
