using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Decides whether, when and where to retry the items of a request after the member to which they were sent became
/// unreachable.
/// </summary>
internal sealed class FailoverPolicy(ViewPublisher views, NodeContext node)
{
    // If the member that failed is marked as down, the request is retried at the next member in the slot's preference
    // list. Otherwise it is retried at the same member over a new connection. When it is retried depends on the
    // request, where a plain write is an unconditional set or delete:
    //
    //   a read, or a request that was never sent   immediately
    //   a plain write; the process has exited      immediately, because nothing can apply the first attempt any more
    //   a plain write; the connection is silent    after the first attempt's deadline has passed. Any earlier, and a
    //                                              frozen member could wake up, or the network could deliver the
    //                                              attempt late, so that it is applied over newer writes.
    //   a plain write; the connection was reset    never, if the member is reachable again at once: it may have applied
    //                                              the write, and a retry would undo other callers' later writes
    //   a conditional write or an update           never once it has been sent, because the outcome is unknown
    //
    // Silence is a failure of the member or of the network, also if the member answers on a new connection, as it does
    // after a NAT has dropped the old one. If only the reply was lost, the write is then applied twice. Both attempts
    // take effect before the call returns, so neither undoes a write that began after it was acknowledged.
    //
    // A write expires no later than the moment at which its member would count as unresponsive, so it can then be
    // retried at once. If it had to wait, the member could resume and stall again meanwhile. The retry would go to that
    // member, and the request has no time to detect a second stall. The time for uploading a large write is added to
    // both moments, because the credit that paces the upload also shows that the member responds.
    //
    // A fallback node refuses a write while it can reach the owner or an earlier fallback node. After a refusal, this
    // node pings those members, because one may have just recovered. If they are still down, the write is retried at
    // the same fallback node, which may have detected their failure by then.

    /// <summary>
    /// The maximum number of times that one request is retried because a member was unreachable. One or two retries
    /// usually suffice to find out which members are down.
    /// </summary>
    public const int MaxRetries = 6;

    /// <summary>
    /// The delay before a write is sent to a fallback node again after a refusal, for example because that node could
    /// still reach the key's owner. Only a first retry at the owner, which may have recovered, is not delayed.
    /// </summary>
    private static readonly TimeSpan RefusalRetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>The longest time for which one attempt of a write stays valid after its upload.</summary>
    public static readonly TimeSpan WriteAttemptTimeout = TimeSpan.FromSeconds(1.5);

    private StartGate StartGate => views.LocalState.StartGate;

    /// <summary>
    /// Returns how long a write attempt stays valid after it is sent. The receiving member rejects the attempt after
    /// this time, so that a frozen member cannot wake up and apply it over the writes that a fallback node accepted.
    /// </summary>
    /// <param name="call">The request that the write belongs to.</param>
    /// <param name="link">The link to the receiving member, or null if the member is not in the view.</param>
    /// <param name="attempts">The number of attempts to the same member, including this one.</param>
    public static TimeSpan GetWriteAttemptTimeout(RoutedRequest call, MemberLink? link, int attempts)
    {
        TimeSpan remaining = call.Deadline.Remaining;

        // Allow all the remaining time for a large write that this member has already received too late, because the
        // next transfer may be just as slow.
        bool isSlowTransfer = attempts > 1 && call.ValueBytes > PeerResult.MaxInlineValueLength;
        if (isSlowTransfer) return remaining;

        TimeSpan timeout = WriteAttemptTimeout;
        if (link?.TimeUntilUnresponsive is { } limit && limit < timeout) timeout = limit;
        return timeout < remaining ? timeout : remaining;
    }

    /// <summary>
    /// Waits until it is safe to retry the items whose member was unreachable, and selects their new targets.
    /// </summary>
    /// <returns>The batches to resend, or an empty list if nothing can be retried before the deadline.</returns>
    public async ValueTask<List<TargetBatch>> PlanRetriesAsync(
        RoutedRequest call, bool isFirstRetry, CallKind kind, CancellationToken cancellationToken)
    {
        if (StartGate.IsCutOff) return [];
        HashSet<MemberLink> possiblyRecovered = [];
        HashSet<MemberLink> broken = [];
        HashSet<MemberLink> silent = [];
        for (int index = 0; index < call.Outcomes.Length; index++)
        {
            ItemOutcome outcome = call.Outcomes[index];
            int slot = call.Items[index].Key.Slot;
            if (outcome.IsRefused) possiblyRecovered.UnionWith(call.View.GetPrecedingLinks(slot, outcome.Rank));
            if (!IsInDoubtWrite(call, outcome) || outcome.FailedLink is not { } link) continue;
            (outcome.WasSilent ? silent : broken).Add(link);
        }

        bool hasLostOwner = possiblyRecovered.Count > 0 && possiblyRecovered.All(link => link.IsCutOff);
        if (hasLostOwner && !await WaitForRecoveryAsync(possiblyRecovered, kind, call.Deadline, cancellationToken))
        {
            return [];
        }

        await FallbackProber.ProbeAsync(call, views.Current, node, cancellationToken);
        var probes = Task.WhenAll([
            .. possiblyRecovered.Select(link => link.ProbeAfterRefusalAsync()),
            .. broken.Except(possiblyRecovered).Select(ProbeBrokenAsync),
        ]);
        if (!await probes.CompletesWithinAsync(call.Deadline.Remaining, node.TimeProvider, default)) return [];
        silent.UnionWith(broken.Where(link => link is { State: LinkState.Down, RefusesConnections: false }));
        broken.RemoveWhere(link => link.State is LinkState.Down);
        if (silent.Count > 0)
        {
            long safeRetryTime = call.WritesExpireAt + 1;
            if (safeRetryTime - node.Time.Now >= call.Deadline.Remaining.TotalMilliseconds) return [];
            await node.Time.DelayUntilAsync(safeRetryTime, cancellationToken);
        }

        // A reader with a copy in its L1 cache can serve that copy while the client looks for servers.
        if (views.IsDisconnectedClient && call.Items[0].Detail is CachedCopy) return [];

        // A client that was frozen may know only members that have been replaced since.
        if (views.LocalState is { Connector: { IsConnected: false } connector, StartGate.IsOpen: true })
        {
            await connector.RefreshAsync()
                .CompletesWithinAsync(call.Deadline.Remaining, node.TimeProvider, cancellationToken);
        }

        await StartGate.WaitUntilOpenAsync(kind, call.Deadline.Remaining, cancellationToken);
        call.View = views.Current;
        List<TargetBatch> next = call.CreateBatches(index => SelectRetryTarget(call, index, broken));
        IEnumerable<TargetBatch> refused = next.Where(batch => call.Outcomes[batch.Indexes[0]].IsRefused);
        bool mustPause = refused.Any(batch => batch.Target.Rank > 0 || !isFirstRetry);
        if (mustPause) await Task.Delay(RefusalRetryDelay, node.TimeProvider, cancellationToken);
        return call.Deadline.Remaining > TimeSpan.Zero ? next : [];
    }

    // A client that has lost only some healthy servers treats their keys as if it had lost all servers.
    private async Task<bool> WaitForRecoveryAsync(
        HashSet<MemberLink> links, CallKind kind, Deadline deadline, CancellationToken cancellationToken)
    {
        bool isBrief = links.Any(link => link.Downtime < StartGate.BriefOutageDuration);
        NodePhase phase = isBrief ? NodePhase.Reconnecting : NodePhase.Disconnected;
        return PhasePolicy.Decide(phase, kind) is Admission.Wait && await StartGate.WaitWithinLimitAsync(WaitAsync);

        async ValueTask<bool> WaitAsync()
        {
            while (links.All(link => link is { State: LinkState.Down, IsClosed: false }))
            {
                if (deadline.Remaining < 2 * RefusalRetryDelay) return false;
                await Task.Delay(RefusalRetryDelay, node.TimeProvider, cancellationToken);
            }

            return true;
        }
    }

    /// <summary>
    /// Returns whether the item is a write that the unreachable member may have applied or may still apply.
    /// </summary>
    private static bool IsInDoubtWrite(RoutedRequest call, in ItemOutcome outcome) =>
        outcome.MayBeApplied && call.Operation.IsWrite();

    // A client that wakes can send a write just before it learns that the member has left. The retired link no longer
    // probes, but the write can be retried if the member has exited.
    private Task<bool> ProbeBrokenAsync(MemberLink link) =>
        link.IsClosed && node.IsClient ? link.PingAsync(LinkProber.PingTimeout) : link.ProbeAsync();

    private static RequestTarget? SelectRetryTarget(RoutedRequest call, int index, HashSet<MemberLink> broken)
    {
        ItemOutcome outcome = call.Outcomes[index];
        if (!outcome.NeedsFailover) return null;
        bool mayBeApplied = IsInDoubtWrite(call, outcome) && outcome.FailedLink is { } link && broken.Contains(link);
        if (mayBeApplied) return null;

        if (IsInDoubtWrite(call, outcome))
        {
            Invariant.Assert(!call.Operation.IsUnrepeatable(call.Items[index]), "An update in doubt is never resent.");
            call.SaveFirstError(index);
        }

        return call.GetTarget(index);
    }
}
