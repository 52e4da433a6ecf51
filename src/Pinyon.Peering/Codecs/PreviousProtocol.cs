using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>Removes from messages what protocol 4 has added to loaded entries, for a member of protocol 3.</summary>
internal static class PreviousProtocol
{
    /// <summary>Returns a request that protocol 3 can decode. A soft purge becomes a delete.</summary>
    public static PeerRequest Downgrade(PeerRequest request) =>
        Changes(request) ? request with { Items = Array.ConvertAll(request.Items, Downgrade) } : request;

    /// <summary>Returns whether protocol 3 needs another form of a request.</summary>
    public static bool Changes(PeerRequest request) =>
        Array.Exists(request.Items, static item => item.Detail is not null && Downgrade(item).Detail != item.Detail);

    /// <summary>Changes the results of a reply so that protocol 3 can decode them.</summary>
    public static void Downgrade(Span<PeerResult> results)
    {
        for (int i = 0; i < results.Length; i++)
        {
            PeerResult result = results[i];
            CacheStatus status = result.CacheStatus.Kind switch
            {
                CacheStatusKind.StaleWhileRevalidate => result.CacheStatus with { Kind = CacheStatusKind.Stale },
                > CacheStatusKind.Private => default,
                _ => result.CacheStatus,
            };
            results[i] = result with { CacheStatus = status, ETagVersion = 0 };
        }
    }

    private static PeerItem Downgrade(PeerItem item) => item.Detail switch
    {
        SoftPurge => item with { Detail = null },
        PeerReadOptions { LoadTicket: not 0 } read => item with { Detail = read with { LoadTicket = 0 } },

        // Protocol 3 would serve the purged value for another millisecond.
        PeerEntryState { Load.IsPurged: true } purged => new(item.Key, TimeToLive: ExpirationPolicy.TombstoneLifetime)
        {
            State = new PeerEntryState(purged.Version) { IsRemoved = true, IsForOwner = purged.IsForOwner },
        },
        PeerEntryState state when state.Load != default => item with { State = state with { Load = default } },
        LoadLeaseWrite write => item with
        {
            Detail = write with { Reload = write.Reload with { StaleWhileRevalidate = 0, OriginStamp = 0 } },
        },
        _ => item,
    };
}
