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

    /// <summary>How long a quirk is reported after the last load that has shown it.</summary>
    private static readonly TimeSpan ReportLifetime = TimeSpan.FromMinutes(10);

    /// <summary>The group's lifetime applies instead, so this is a note, but never a health problem.</summary>
    private static readonly Quirk CdnLifetime = new(
        HealthProblem.OriginQuirk, "has a lifetime only for CDNs, which cdn-max-age=on uses.", int.MaxValue, default);

    private readonly OrderedLock _lock = new();
    private readonly long _startedAt = time.GetTimestamp();
    private volatile History _history = new();

    /// <summary>A sentence about the quirk of the latest load, or null.</summary>
    public string? Note => _history.Latest is { } quirk ? $"The origin {quirk.Text}" : null;

    private TimeSpan Now => time.GetElapsedTime(_startedAt);

    /// <summary>The quirks that have affected enough loads to be health problems.</summary>
    /// <param name="countEntries">Returns the number of the group's entries on this node.</param>
    public IEnumerable<HealthProblem> FindProblems(Func<long> countEntries)
    {
        string subject = $"The origin of the group '{group.Name}'";
        History history = _history;

        // Further entries are values from before this loader, from other members, or from writes.
        if (history.Latest is { } quirk && IsReported(quirk, history) && countEntries() <= history.UselessEntries)
        {
            yield return new HealthProblem(quirk.Code, $"{subject} {quirk.Text}");
        }

        if (!IsRecent(history.ETagIgnoredAt)) yield break;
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
        int status = (int)response.StatusCode;
        bool isMissing = result.Status is LoadStatus.NotFound;
        bool ignoresETag = rules.ContentEncoding is null && sent?.IsIgnoredBy(response) is true;
        Quirk? quirk = isMissing ? DescribeDenial(status) : FindCachingQuirk(response, freshness, result);
        using (_lock.Enter())
        {
            History next = ignoresETag ? _history with { ETagIgnoredAt = Now } : _history;
            bool servesHits = !isMissing && freshness is { IsPrivate: false, IsUnusableOnArrival: false };
            if (servesHits)
            {
                TimeSpan expiresAt = Now + (result.TimeToLive ?? group.LoadedTimeToLive) ?? TimeSpan.MaxValue;
                next = next with { CachedUntil = next.CachedUntil > expiresAt ? next.CachedUntil : expiresAt };
            }
            else if (result.IsCacheable)
            {
                next = next with { UselessEntries = next.UselessEntries + 1 };
            }

            bool isRepeated = next.Latest?.MinLoads == quirk?.MinLoads && IsRecent(next.LoadedAt);
            int count = isRepeated ? Math.Min(next.Count + 1, MinDeniedLoads) : 1;
            _history = status is 404 or 410 ? next : next with { Latest = quirk, Count = count, LoadedAt = Now };
        }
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

        bool hasCdnLifetime = FreshnessCalculator.FindCdnDirectives(response) is not null;
        if (!freshness.IsUnusableOnArrival) return hasCdnLifetime && freshness.Lifetime is null ? CdnLifetime : null;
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

    private bool IsReported(Quirk quirk, History history)
    {
        if (quirk.Code is HealthProblem.UncachedOrigin && rules.OverrideCacheHeaders is CacheOverride.Off) return false;
        if (history.Count < quirk.MinLoads || !IsRecent(history.LoadedAt)) return false;
        return history.CachedUntil is not { } expiresAt || Now - expiresAt >= quirk.QuietTime;
    }

    private bool IsRecent(TimeSpan? instant) => Now - instant < ReportLifetime;

    /// <summary>What was wrong with a load.</summary>
    /// <param name="Code">The code of its <see cref="HealthProblem"/>.</param>
    /// <param name="Text">The rest of a sentence that begins with "The origin", and the advice.</param>
    /// <param name="MinLoads">The number of consecutive loads that make it a problem.</param>
    /// <param name="QuietTime">How long after the expiration of the last cached value it is no problem.</param>
    private sealed record Quirk(string Code, string Text, int MinLoads, TimeSpan QuietTime);

    /// <summary>What this loader's loads have shown. The times count from its creation.</summary>
    /// <param name="Latest">The quirk of the latest load, or null.</param>
    /// <param name="Count">The number of consecutive loads with that kind of quirk.</param>
    /// <param name="LoadedAt">The time of the latest load.</param>
    /// <param name="CachedUntil">The time at which the last cached value expires.</param>
    /// <param name="UselessEntries">The number of loads that have stored a "not found" or an expired value.</param>
    /// <param name="ETagIgnoredAt">The time of the latest response that should have been a 304.</param>
    private sealed record History(
        Quirk? Latest = null, int Count = 0, TimeSpan? LoadedAt = null, TimeSpan? CachedUntil = null,
        long UselessEntries = 0, TimeSpan? ETagIgnoredAt = null);
}
