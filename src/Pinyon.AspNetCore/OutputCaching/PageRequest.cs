using System.Globalization;
using Microsoft.AspNetCore.OutputCaching;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.Values;

namespace Pinyon.AspNetCore.OutputCaching;

/// <summary>The state of one request that passes the output cache middleware.</summary>
/// <param name="context">The middleware's state of the request.</param>
/// <param name="l2">The group of the output cache.</param>
/// <param name="notices">Receives the reason for a page's short life.</param>
internal sealed class PageRequest(OutputCacheContext context, L2Cache l2, DependencyReporter notices)
{
    /// <summary>A secret, so that no client can make a part of its URL look like a mark.</summary>
    private static readonly string MarkPrefix = Guid.NewGuid().ToString("N").ToUpperInvariant();

    private string? _mark;

    public OutputCacheContext Context => context;

    /// <summary>A version from before the endpoint has read anything.</summary>
    public ulong StartVersion { get; private set; } = l2.NextVersion();

    /// <summary>Whether <see cref="MarkKey"/> was called.</summary>
    public bool IsMarked => _mark is not null;

    /// <summary>The position of a marked request in the order of arrival.</summary>
    public long Number { get; private set; }

    /// <summary>The rule for the pages that the request reads, or null if the application tracks nothing.</summary>
    public FreshnessRule? Freshness { get; set; }

    /// <summary>Receives the endpoint's reads, or is null if the application tracks none.</summary>
    public EntryDependencies? Reads { get; set; }

    /// <summary>The combination of all <see cref="Reads"/>, once the response is complete.</summary>
    public Dependency Inherited { get; set; } = Dependency.None;

    /// <summary>The rendering through which other requests wait for this one, if there is one.</summary>
    public PageFlightTable.Flight? Flight { get; set; }

    /// <summary>Gives the request a cache key of its own, so that the middleware combines it with no other.</summary>
    public void MarkKey(long number)
    {
        Number = number;
        _mark = string.Create(CultureInfo.InvariantCulture, $"{MarkPrefix}{number}");
        context.CacheVaryByRules.VaryByValues["pinyon"] = _mark;
    }

    /// <summary>Turns the key that the middleware uses for this request into the key of the page.</summary>
    /// <returns>False for any other key, which stays as it is.</returns>
    public bool TryRemoveMark(ref string key)
    {
        int start = _mark is null ? -1 : key.LastIndexOf(_mark, StringComparison.Ordinal);
        if (start >= 0) key = key.Remove(start, _mark!.Length);
        return start >= 0;
    }

    /// <summary>Lets the page be stored despite the removals that ended while the request looked it up.</summary>
    public void BeginRendering()
    {
        if (Reads?.Combine() is null or { Tags: [] }) StartVersion = l2.NextVersion();
    }

    /// <summary>Limits the life of a page whose source is unknown, unless a policy has said how it ends.</summary>
    /// <remarks>Call this after all policies have run, because they can add tags after the rendering.</remarks>
    public void LimitUnseenSource()
    {
        bool hasOwnLifetime = context.ResponseExpirationTimeSpan is not null || context.Tags.Count > 0;
        if (hasOwnLifetime || PageTrackingPolicy.OptOut.AppliesTo(context)) return;
        if (Reads?.FindUnseenSource() is not { } unseen) return;

        Inherited = Inherited.LimitedBy(unseen);
        notices.Report(context.HttpContext.Request.Path, unseen.Notice!);
    }

    /// <summary>Returns whether this node knows of a removal that has overtaken the page.</summary>
    public bool IsRemoved(IEnumerable<string> ownTags) => l2.Watermarks.MayBeSuperseded(StartVersion)
        && l2.Watermarks.IsSuperseded(StartVersion, key: default, TagList.Encode(GetTags(ownTags)));

    /// <summary>Returns the tags to store: the inherited ones, and those that the policies have set.</summary>
    public string[] GetTags(IEnumerable<string> own) => TagList.Fit([.. KeyNormalizer.ToTags(own), .. Inherited.Tags]);
}
