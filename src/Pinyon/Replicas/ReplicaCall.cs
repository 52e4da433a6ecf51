using System.Text;
using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Peers;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Replicas;

/// <summary>Brings entries of a group to one replica, within one deadline (R9).</summary>
/// <param name="group">The group's name.</param>
/// <param name="replica">The replica.</param>
/// <param name="views">The cluster.</param>
/// <param name="node">This node.</param>
internal sealed class ReplicaCall(string group, MemberLink replica, ViewPublisher views, NodeContext node)
{
    // What is long is sent from where it lies in the store, which lends only so much at once. The replica receives it
    // where it will stay, which is bounded too. Two owners that lend and wait to be received could wait for each other:
    //
    //   a lends x ──────────────► b has no room before y is sent
    //   a has no room before x is sent ◄────────────── b lends y
    //
    // So a replica without room says so at once, and the owner takes the loan back and tries again a little later. No
    // member waits for another one while it lends. Each has pauses of its own, so that two do not go on meeting.

    /// <summary>The shortest pause before a replica without room for a long value is asked again.</summary>
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(5);

    private static readonly TimeSpan TombstoneLife = TimeSpan.FromMilliseconds(EntryTimes.TombstoneLife);

    private ulong _clock;
    private ulong _notAfter;

    /// <summary>No caller waits.</summary>
    public bool IsLate { get; init; }

    /// <summary>Only a member that holds their slots, or awaits them, may take the entries.</summary>
    public bool IsForHolder { get; init; }

    /// <summary>The bytes of the keys and values that were sent so far.</summary>
    public long Sent { get; private set; }

    /// <summary>When the replica has to have answered.</summary>
    public Deadline Until { get; set; }

    /// <summary>Sends entries that are in memory, together.</summary>
    /// <param name="items">The entries.</param>
    /// <param name="results">Where to put a result for each; what is not answered stays null.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="PeerException">The replica did not answer in time.</exception>
    public async Task AskAsync(
        PeerItem[] items, ArraySegment<PeerResult?> results, CancellationToken cancellationToken)
    {
        List<int> open = [.. Enumerable.Range(0, items.Length)];
        for (int tries = 1; open.Count > 0 && tries <= PeerRequest.MaxLate; tries++)
        {
            PeerItem[] sent = tries == 1 ? items : [.. open.Select(place => items[place])];
            PeerReply reply = await SendAsync(sent, Until, cancellationToken);
            int[] asked = [.. open];
            open.Clear();
            for (int i = 0; i < asked.Length; i++)
            {
                results[asked[i]] = reply.Results[i];
                if (IsToRepeat(reply.Results[i])) open.Add(asked[i]);
            }
        }
    }

    /// <summary>Sends an entry with a long value.</summary>
    /// <param name="write">What happened to it.</param>
    /// <param name="entries">Where it is.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The last result; null: this node had no room to lend it in time.</returns>
    /// <exception cref="PeerException">The replica did not answer in time.</exception>
    public async Task<PeerResult?> AskAsync(
        ReplicaWrite write, ReplicaEntries entries, CancellationToken cancellationToken)
    {
        int refusals = 0;
        for (int tries = 1; ; tries++)
        {
            if (await entries.OpenAsync(write, Until.Remaining, cancellationToken) is not { } item) return null;
            PeerResult result;
            using (item.Stream)
            {
                result = (await SendAsync([item], TimeFor(item), cancellationToken)).Results[0];
            }

            bool hasNoRoom = result is { Status: PeerStatus.Busy, Version: 0 };
            bool isOver = Until.Remaining == TimeSpan.Zero || tries >= PeerRequest.MaxLate;
            if (hasNoRoom ? Until.Remaining == TimeSpan.Zero : isOver || !IsToRepeat(result)) return result;
            if (!hasNoRoom) continue;
            tries--;
            await Task.Delay(PauseAfter(++refusals), node.TimeProvider, cancellationToken);
        }
    }

    /// <summary>One to eight times the shortest one, in an order that is this member's own.</summary>
    private TimeSpan PauseAfter(int refusals)
    {
        ulong order = MemberHash.Of(Encoding.UTF8.GetBytes($"{views.Current.Self.Name}/{refusals}"));
        return ShortestPause * (1 + (order % 8));
    }

    // What no caller waits for may take as long as a slow network needs: if it were given up, it would be sent again
    // from its start.
    private Deadline TimeFor(in PeerItem item) => IsLate
        ? Deadline.After(Until.Remaining + TimeSpan.FromSeconds(item.Length / (double)(4 << 20)), node.TimeProvider)
        : Until;

    private ValueTask<PeerReply> SendAsync(
        PeerItem[] items, Deadline until, CancellationToken cancellationToken)
    {
        // It takes them however late they come, but not when its tombstones may be gone (R8).
        ulong now = node.Clock.Now;
        _notAfter = HybridClock.Add(Math.Max(now, _clock), TombstoneLife);
        var header = new PeerHeader(views.Current.Ring, now, Final: IsForHolder, _notAfter);
        foreach (ref readonly PeerItem item in items.AsSpan()) Sent += item.Key.Bytes.Length + item.Length;
        var request = new PeerRequest(PeerOperation.Replicate, group, header, items);
        return replica.AskAsync(request, until.Remaining, cancellationToken);
    }

    // Late means that the replica's clock is ahead of this node's, perhaps of more than this node follows: what was
    // late by that clock is sent again, with a limit by it (R5). Late for its version is late for ever.
    private bool IsToRepeat(in PeerResult result)
    {
        bool isLateByClock = result.Status is PeerStatus.Late && result.Version > _notAfter;
        if (isLateByClock) _clock = Math.Max(_clock, result.Version);
        return isLateByClock;
    }
}
