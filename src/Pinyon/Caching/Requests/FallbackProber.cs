using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Finds a responsive fallback node for the items of a request whose member has stopped responding, by pinging all
/// fallback nodes of those items at once.
/// </summary>
internal static class FallbackProber
{
    // Members often freeze together, for example because they share a host. Detecting one frozen member takes half of
    // the default request timeout, so there is no time to try the fallback nodes one after another. A fallback node
    // also needs a second to verify that the members before it are down. All of these checks therefore run together:
    //
    //   0 s     the caller sends a write to A, which is frozen
    //   1.5 s   A is down. The caller pings B, C and D, and asks each of them to ping the members before it.
    //   2.5 s   B is down for the caller, and A and B are down for C. The caller sends the write to C.
    //
    // If B is healthy, the caller waits only for B's reply to the ping.

    /// <summary>
    /// Pings the fallback nodes of the items whose member was unresponsive. Completes when the first responsive
    /// fallback node of each item is known, or at the request's deadline.
    /// </summary>
    public static async ValueTask ProbeAsync(
        RoutedRequest call, ClusterView view, NodeContext node, CancellationToken cancellationToken)
    {
        int[] slots = [.. Enumerable.Range(0, call.Items.Length)
            .Where(index => call.Outcomes[index] is { NeedsFailover: true, WasUnresponsive: true })
            .Select(index => call.Items[index].Key.Slot)
            .Distinct()];
        if (slots.Length == 0) return;

        var probes = GetPredecessors(view, slots).ToDictionary(
            static fallback => fallback.Key,
            fallback => call.Operation.NeedsTakeover() || node.IsClient
                ? PrepareTakeoverAsync(fallback.Key, fallback.Value)
                : fallback.Key.ProbeAsync());
        await Task.WhenAll(slots.Select(WaitForFirstResponsiveAsync))
            .CompletesWithinAsync(call.Deadline.Remaining, node.TimeProvider, cancellationToken);

        async Task WaitForFirstResponsiveAsync(int slot)
        {
            foreach (MemberLink link in GetCandidates(view, slot))
            {
                if (probes.TryGetValue(link, out Task<bool>? probe) && await probe) return;
            }
        }
    }

    // Returns the owner and the fallback nodes of a slot, as far as they precede this node in the preference list.
    private static IEnumerable<MemberLink> GetCandidates(ClusterView view, int slot) =>
        view.GetPrecedingLinks(slot, ClusterView.MaxFallbackNodes + 1);

    // Returns each candidate that is not known to be down, with the members that precede it for any of the slots.
    private static Dictionary<MemberLink, HashSet<MemberLink>> GetPredecessors(ClusterView view, int[] slots)
    {
        Dictionary<MemberLink, HashSet<MemberLink>> predecessors = [];
        foreach (int slot in slots)
        {
            foreach ((int rank, MemberLink link) in GetCandidates(view, slot).Index())
            {
                if (link.State is LinkState.Down) continue;
                predecessors.TryAdd(link, []);
                predecessors[link].UnionWith(view.GetPrecedingLinks(slot, rank));
            }
        }

        return predecessors;
    }

    // Pings a fallback node, and asks it to ping its predecessors. Returns whether the fallback node is reachable.
    private static async Task<bool> PrepareTakeoverAsync(MemberLink fallback, HashSet<MemberLink> predecessors)
    {
        Task<bool> ping = fallback.ProbeAsync();
        if (predecessors.Count > 0) await fallback.RequestProbesAsync(predecessors);
        return await ping;
    }
}
