using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Budget;
using Pinyon.Versions;

namespace Pinyon.Groups.Calls;

/// <summary>
/// Sends a batch of items to one remote member, and resends items to that member until each has a result or an error.
/// </summary>
/// <param name="group">The group's name.</param>
/// <param name="counters">The group's counters, in which remote reads are recorded.</param>
/// <param name="copies">The group's near cache, or null if near caching is disabled.</param>
/// <param name="wholes">
/// The reassembly budget, which limits the memory for large values that are being buffered for callers.
/// </param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and counters.</param>
internal sealed class OwnerRequests(
    string group,
    GroupCounters counters,
    GroupCopies? copies,
    MessageBudget wholes,
    ViewPublisher views,
    NodeContext node)
{
    // A write that a member rejects as past its deadline was not applied. It is resent to the same member with a new
    // deadline based on the clock value in the rejection. This can repeat, because that clock may jump again while the
    // members' clocks converge.
    //
    // Resending after "moved" or "deadline exceeded" is safe, because the reply proves that the first attempt is
    // finished. After a broken connection or a timeout, the first attempt could still arrive and overwrite another
    // caller's later write. LostMembers decides about retries in those cases.

    /// <summary>
    /// Sends a batch to one member and records the outcomes in <paramref name="call"/>. Further requests are sent only
    /// for values that did not fit in the reply, and for writes that were rejected as past their deadline.
    /// </summary>
    /// <param name="call">The request that the batch belongs to.</param>
    /// <param name="batch">The target member and the indexes of the items to send.</param>
    /// <param name="tries">The number of requests that have already been sent to this member for the batch.</param>
    /// <param name="cancellationToken">Cancels waiting for replies.</param>
    public async ValueTask AskAsync(
        OwnerCall call, Batch<OwnerTarget> batch, int tries, CancellationToken cancellationToken)
    {
        IReadOnlyList<int> open = batch.Places;
        try
        {
            while (open.Count > 0)
            {
                Sent sent = Begin(call, open, batch.Target, ++tries);
                PeerReply reply = await SendAsync(call, batch.Target, sent.Request, cancellationToken);
                if (!call.Opens && reply.IsStreamed) reply = await ReadToEndAsync(call, reply, cancellationToken);
                open = End(call, open, batch.Target, sent, reply);
            }
        }
        catch (PeerException fault)
        {
            Fail(call, open, batch.Target, fault);
        }
    }

    /// <summary>
    /// Buffers the large value that a reply streams, within the request's deadline and the reassembly budget.
    /// </summary>
    /// <exception cref="PeerException">
    /// The value did not arrive in time, or the reassembly budget had no space for it.
    /// </exception>
    public async ValueTask<PeerReply> ReadToEndAsync(
        OwnerCall call, PeerReply reply, CancellationToken cancellationToken)
    {
        // Charge the buffer to the reassembly budget only while it is being filled. After that, the memory belongs to
        // the caller.
        long length = reply.Results[0].Length;
        using BudgetShare? share = await wholes.EnterAsync(length, call.Deadline.Remaining, cancellationToken);
        if (share is null)
        {
            reply.Dispose();
            throw new PeerException(PeerFailure.Busy, "The message budget has no space for the value.")
            {
                WasOfReply = true,
            };
        }

        using var limit = new CancellationTokenSource(call.Deadline.Remaining, node.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        try
        {
            return await reply.ReadToEndAsync(either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PeerException(PeerFailure.TimedOut, "Timed out receiving the value.") { WasOfReply = true };
        }
    }

    /// <summary>
    /// Builds the request to one member for the given items, including the write deadline and any request for a read
    /// lease.
    /// </summary>
    public Sent Begin(OwnerCall call, IReadOnlyList<int> places, OwnerTarget target, int tries)
    {
        ulong now = node.Clock.Now;
        ulong first = Math.Max(now, call.LastRefusal(places));
        ulong notAfter = call.Operation.IsWrite() ? HybridClock.Add(first, LimitOf(call)) : 0;
        long wait = call.Operation.WaitsForLoads() ? (long)call.Deadline.Patience.TotalMilliseconds : 0;
        var header = new PeerHeader(call.View.Ring, now, target.Final, notAfter, wait) { StandIn = target.Rank };
        CopyRequest copied = default;
        if (call.Operation.MayBeCopied() && copies is not null && target is { Rank: 0, Link: { } link })
        {
            copied = copies.Begin(call.View, link, ref header);
        }

        var request = new PeerRequest(call.Operation, group, header, call.ItemsAt(places));
        return new Sent(request, copied, tries);
    }

    /// <summary>
    /// Processes a member's reply: updates the near cache and the counters, and records the results in
    /// <paramref name="call"/>.
    /// </summary>
    /// <returns>The indexes of the items that must be resent.</returns>
    public IReadOnlyList<int> End(
        OwnerCall call, IReadOnlyList<int> places, OwnerTarget target, in Sent sent, PeerReply reply)
    {
        if (target.Link is { } link) call.Lease = copies?.Take(sent.Copies, link, sent.Request, reply);
        if (call.Operation.IsRead()) CountReads(reply);
        return call.Take(places, reply, target, mayRepeat: sent.Tries < PeerRequest.MaxLate);
    }

    /// <summary>Records a transport error as the outcome of the given items.</summary>
    /// <returns>An empty list, because no item is resent to the same member.</returns>
    public IReadOnlyList<int> Fail(
        OwnerCall call, IReadOnlyList<int> places, OwnerTarget target, PeerException fault)
    {
        if (call.Operation.IsRead()) counters.PeerErrors.Add(places.Count);
        call.Fail(places, target, fault);
        return [];
    }

    // Records the send time and returns how long this write attempt stays valid. A small, unconditional write gets a
    // short timeout, because failover must wait for the attempt to expire. Other writes get all the remaining time: a
    // large value needs it for the transfer, and a conditional write is never retried.
    private TimeSpan LimitOf(OwnerCall call)
    {
        call.SentAt = node.Time.Now;
        TimeSpan left = call.Deadline.Remaining;
        return left > LostMembers.AttemptTime && call.IsShortAndPlain ? LostMembers.AttemptTime : left;
    }

    private ValueTask<PeerReply> SendAsync(
        OwnerCall call, OwnerTarget target, PeerRequest request, CancellationToken cancellationToken) =>
        target.Link is { } link
            ? link.AskAsync(request, call.Deadline.Remaining, cancellationToken)
            : AskStrangerAsync(call, target, request, cancellationToken);

    private async ValueTask<PeerReply> AskStrangerAsync(
        OwnerCall call, OwnerTarget target, PeerRequest request, CancellationToken cancellationToken)
    {
        using IPeer stranger = views.Connect(target.Stranger!);
        node.Counters.PeerCalls.Add(1);
        try
        {
            PeerReply reply = await stranger.AskAsync(request, call.Deadline.Remaining, cancellationToken);
            node.Clock.Observe(reply.Clock);
            // Read a streamed value completely before the temporary connection is closed.
            return reply.IsStreamed ? await reply.ReadToEndAsync(cancellationToken) : reply;
        }
        catch (PeerException fault)
        {
            node.Counters.PeerErrors.Add(1);
            bool isBroken = fault is { Failure: PeerFailure.Unreachable, IsSilence: false, WasNeverSent: false };
            if (isBroken && call.Operation.IsWrite() && call.IsShortAndPlain)
            {
                await ThrowIfGoneAsync(stranger, call.Deadline, cancellationToken);
            }

            throw;
        }
    }

    // Pings a member outside this node's view, and throws if its process has exited. That exception tells the caller
    // that a plain write is safe to retry. For known members, the link provides this information.
    private async Task ThrowIfGoneAsync(IPeer stranger, Deadline until, CancellationToken cancellationToken)
    {
        var header = new PeerHeader(Ring: 0, node.Clock.Now, Final: false, NotAfter: 0);
        try
        {
            var ping = new PeerRequest(PeerOperation.Renew, group, header, []);
            await stranger.AskAsync(ping, until.Remaining, cancellationToken);
        }
        catch (PeerException fault) when (!fault.IsGone)
        {
            // The process may still be running and may have applied the write, so the original error stands.
        }
    }

    private void CountReads(PeerReply reply)
    {
        for (int i = 0; i < reply.Results.Length; i++)
        {
            switch (reply.Results[i].Status)
            {
                case PeerStatus.Found or PeerStatus.NotFound or PeerStatus.Unchanged:
                    counters.PeerLoads.Add(1);
                    break;
                case PeerStatus.LoadFailed or PeerStatus.Busy or PeerStatus.TimedOut:
                    counters.PeerErrors.Add(1);
                    break;
            }
        }
    }

    /// <summary>A request that has been sent to a member, with the state needed to process the reply.</summary>
    /// <param name="Request">The request that was sent.</param>
    /// <param name="Copies">The near-cache state that was captured before sending.</param>
    /// <param name="Tries">The number of attempts to this member, including this request.</param>
    public readonly record struct Sent(PeerRequest Request, CopyRequest Copies, int Tries);
}
