using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>
/// Ends the values that members of protocol 3 have loaded from a database, because they lack the tags that a commit
/// removes. An entry that may have been written is left whole, since it may be the only copy of its value.
/// </summary>
internal static class UntrackedLoads
{
    /// <summary>The default bound on the staleness of a database's values, in milliseconds.</summary>
    private const long MaxTimeToLive = 15_000;

    /// <summary>Begins the content type of a typed loader's objects, and never that of a typed write.</summary>
    private const string TypedLoadMark = "application/octet-stream; shape=";

    /// <summary>Shortens the loaded entries that such a member stores in a tracking group with a loader.</summary>
    public static void Limit(PeerRequest request, GroupOptions group)
    {
        if (request.Operation is not PeerOperation.Replicate || group.Tracking is DependencyTracking.None) return;
        if (!group.HasLoader && !group.HasLoaderElsewhere) return;
        foreach (ref PeerItem item in request.Items.AsSpan())
        {
            if (item.State is not { IsRemoved: false } state || !IsLoaded(state, item.ContentType)) continue;
            item = item with
            {
                TimeToLive = item.TimeToLive == 0 ? MaxTimeToLive : Math.Min(item.TimeToLive, MaxTimeToLive),
                State = state with { RefreshIn = Math.Min(state.RefreshIn, MaxTimeToLive) },
            };
        }
    }

    private static bool IsLoaded(PeerEntryState state, string? contentType) => state.IsProvisional
        || state.IsNegative
        || contentType?.StartsWith(TypedLoadMark, StringComparison.Ordinal) is true;
}
