using System.Text;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>
/// Converts the results of local lookups and loads to the <see cref="PeerResult"/> values that replies carry.
/// </summary>
internal static class PeerResultMapper
{
    public static PeerResult ToResult(in EntryHeader entry, string? contentType, ReadOnlyMemory<byte> value = default)
    {
        if (entry.State is not EntryState.Found) return new PeerResult(PeerStatus.NotFound);
        return new PeerResult(PeerStatus.Found, value, entry.Flags, entry.Version, entry.TimeToLive)
        {
            Type = entry.Type,
            ContentType = contentType,
            CacheStatus = entry.CacheStatus,
            ETagVersion = entry.ETagVersion,
            NearCacheMilliseconds = entry.GetCopyLifetime(),
            IsExpired = entry.IsExpired,
        };
    }

    public static PeerResult ToResult(LoadOutcome outcome) => outcome.Status switch
    {
        LoadStatus.Found =>
            new PeerResult(PeerStatus.Found, outcome.Value, outcome.Flags, outcome.Version, outcome.TimeToLive)
            {
                Type = outcome.Type,
                ContentType = outcome.ContentType,
                CacheStatus = outcome.CacheStatus,
                ETagVersion = outcome.ETagVersion,
            },
        LoadStatus.NotFound => new PeerResult(PeerStatus.NotFound),
        LoadStatus.Failed => new PeerResult(PeerStatus.LoadFailed)
        {
            Detail = new PeerError(Encoding.UTF8.GetString(outcome.Value.Span)) { Exception = outcome.Error },
        },
        LoadStatus.NotShared => new PeerResult(PeerStatus.NotShared),
        LoadStatus.TimedOut => new PeerResult(PeerStatus.TimedOut),
        _ => new PeerResult(PeerStatus.Busy),
    };
}
