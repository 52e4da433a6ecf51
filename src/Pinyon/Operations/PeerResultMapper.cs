using System.Text;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Loading;
using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>
/// Converts the results of local lookups and loads to the <see cref="PeerResult"/> values that replies carry.
/// </summary>
internal static class PeerResultMapper
{
    public static PeerResult ToResult(in EntryLookupResult lookup) => lookup.State switch
    {
        EntryState.Found =>
            new PeerResult(PeerStatus.Found, lookup.Value, lookup.Flags, lookup.Version, lookup.TimeToLive)
            {
                Type = lookup.Type,
                ContentType = lookup.ContentType,
                CacheStatus = lookup.CacheStatus,
                NearCacheMilliseconds = lookup.OmittedLength == 0 ? lookup.NearCacheLifetime : 0,
                Metadata = lookup.OmittedLength == 0 ? null : new(lookup.OmittedLength + (lookup.Stream?.Length ?? 0)),
                IsExpired = lookup.IsExpired,
                Stream = lookup.Stream,
            },
        EntryState.TooLarge => new PeerResult(PeerStatus.NotSent),
        _ => new PeerResult(PeerStatus.NotFound),
    };

    public static PeerResult ToResult(LoadOutcome outcome) => outcome.Status switch
    {
        LoadStatus.Found =>
            new PeerResult(PeerStatus.Found, outcome.Value, outcome.Flags, outcome.Version, outcome.TimeToLive)
            {
                Type = outcome.Type,
                ContentType = outcome.ContentType,
                CacheStatus = outcome.CacheStatus,
            },
        LoadStatus.NotFound => new PeerResult(PeerStatus.NotFound),
        LoadStatus.Failed => new PeerResult(PeerStatus.LoadFailed)
        {
            Detail = new PeerError(Encoding.UTF8.GetString(outcome.Value.Span)),
        },
        LoadStatus.NotShared => new PeerResult(PeerStatus.NotShared),
        LoadStatus.TimedOut => new PeerResult(PeerStatus.TimedOut),
        _ => new PeerResult(PeerStatus.Busy),
    };
}
