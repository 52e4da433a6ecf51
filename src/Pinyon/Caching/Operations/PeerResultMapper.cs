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

    public static PeerResult ToResult(LoadOutcome outcome) => outcome switch
    {
        FoundLoad found => new PeerResult(PeerStatus.Found, found.Value, found.Flags, found.Version, found.TimeToLive)
        {
            Type = found.Type,
            ContentType = found.ContentType,
            CacheStatus = found.CacheStatus,
            ETagVersion = found.ETagVersion,
        },
        NotFoundLoad => new PeerResult(PeerStatus.NotFound),
        FailedLoad failed => new PeerResult(PeerStatus.LoadFailed)
        {
            Detail = new PeerError(failed.Message) { Exception = failed.Error },
        },
        UnsharedLoad => new PeerResult(PeerStatus.NotShared),
        TimedOutLoad => new PeerResult(PeerStatus.TimedOut),
        BusyLoad => new PeerResult(PeerStatus.Busy),
    };

    /// <summary>
    /// Replaces the descriptions of files by errors or misses, for a node of protocol 4, which would reject the whole
    /// reply.
    /// </summary>
    public static void HideFiles(PeerResult[] results, PeerOperation operation)
    {
        foreach (ref PeerResult result in results.AsSpan())
        {
            if (result.Type is not EntryType.File) continue;
            result = ToResult(operation is PeerOperation.Load
                ? new FailedLoad(FileDescription.NotAValueMessage, Error: null)
                : LoadOutcome.NotFound);
        }
    }
}
