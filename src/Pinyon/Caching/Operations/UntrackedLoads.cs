using Pinyon.Configuration;
using Pinyon.Messages;

namespace Pinyon.Operations;

/// <summary>
/// Ends the values that members of protocol 3 have loaded from a database. They have neither the tags that a commit
/// removes nor an expiration, and cannot be told from written values.
/// </summary>
internal static class UntrackedLoads
{
    /// <summary>The default bound on the staleness of a database's values, in milliseconds.</summary>
    private const long TimeToLive = 15_000;

    /// <summary>Gives a time to live to the endless entries that such a member stores in a tracking group.</summary>
    public static void Limit(PeerRequest request, GroupOptions group)
    {
        if (request.Operation is not PeerOperation.Replicate || group.Tracking is DependencyTracking.None) return;
        foreach (ref PeerItem item in request.Items.AsSpan())
        {
            if (item is { TimeToLive: 0, State.IsRemoved: false }) item = item with { TimeToLive = TimeToLive };
        }
    }
}
