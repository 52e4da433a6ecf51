using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Budget;
using Pinyon.Versions;

namespace Pinyon.Groups.Calls;

/// <summary>Asks one member for items of a request, until each has its answer.</summary>
/// <param name="group">The group's name.</param>
/// <param name="counters">Where reads are counted.</param>
/// <param name="copies">The group's hot copies; null if it has none.</param>
/// <param name="wholes">Bounds the long values that are put together for callers.</param>
/// <param name="views">The cluster.</param>
/// <param name="node">This node.</param>
internal sealed class OwnerRequests(
    string group,
    GroupCounters counters,
    GroupCopies? copies,
    MessageBudget wholes,
    ViewPublisher views,
    NodeContext node)
{
    // A late write (R5) was not applied. The member that refused it is asked again, with a limit by the clock in the
    // refusal, until the deadline: while clocks converge, that clock may have moved on in the meantime.
    //
    // Moved and late are answers, so nothing of the first copy is left when the second one is sent. A lost connection
    // and silence are not: the first copy might still arrive, behind a later write of another caller, and undo it. What
    // may be sent again after them, and when, is for LostMembers to say.

    /// <summary>Asks once, but for gets whose values fill more than one reply, each with one of them at least, and for
    /// writes that came late.</summary>
    /// <param name="call">The request.</param>
    /// <param name="batch">The member, and the places of the items that it gets.</param>
    /// <param name="tries">How often it was asked before.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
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

    /// <summary>Reads a long value for a caller that wants it whole. It has to come in the time of the request.
    /// </summary>
    /// <exception cref="PeerException">It did not, or there was no room for it.</exception>
    public async ValueTask<PeerReply> ReadToEndAsync(
        OwnerCall call, PeerReply reply, CancellationToken cancellationToken)
    {
        // Its memory is the caller's as soon as the caller has it. Before, it is that of a message.
        long length = reply.Results[0].Length;
        using BudgetShare? share = await wholes.EnterAsync(length, call.Deadline.Remaining, cancellationToken);
        if (share is null)
        {
            reply.Dispose();
            throw new PeerException(PeerFailure.Busy, "There was no room for the value.") { WasOfReply = true };
        }

        using var limit = new CancellationTokenSource(call.Deadline.Remaining, node.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        try
        {
            return await reply.ReadToEndAsync(either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PeerException(PeerFailure.TimedOut, "The value did not come in time.") { WasOfReply = true };
        }
    }

    /// <summary>Makes the request to a member.</summary>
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

    /// <summary>Takes its answers.</summary>
    /// <returns>The places to ask for again.</returns>
    public IReadOnlyList<int> End(
        OwnerCall call, IReadOnlyList<int> places, OwnerTarget target, in Sent sent, PeerReply reply)
    {
        if (target.Link is { } link) call.Lease = copies?.Take(sent.Copies, link, sent.Request, reply);
        if (call.Operation.IsRead()) CountReads(reply);
        return call.Take(places, reply, target, mayRepeat: sent.Tries < PeerRequest.MaxLate);
    }

    /// <summary>It gave no answer.</summary>
    /// <returns>Nothing is asked for again.</returns>
    public IReadOnlyList<int> Fail(
        OwnerCall call, IReadOnlyList<int> places, OwnerTarget target, PeerException fault)
    {
        if (call.Operation.IsRead()) counters.PeerErrors.Add(places.Count);
        call.Fail(places, target, fault);
        return [];
    }

    // A plain write is asked again after its limit if its member was lost, so the limit is short; but what is long
    // needs its time on the way, and what depends on the entry is never asked again.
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
            return reply.IsStreamed ? await reply.ReadToEndAsync(cancellationToken) : reply;   // before it is closed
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

    // A plain write may be made again if the process that got it is gone (R5). Of a member, its link tells that.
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
            // It may live, and have applied the write.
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

    /// <summary>A request under way to a member.</summary>
    /// <param name="Request">What was sent.</param>
    /// <param name="Copies">What it asks for of hot copies.</param>
    /// <param name="Tries">How often the member has been asked, with this request.</param>
    public readonly record struct Sent(PeerRequest Request, CopyRequest Copies, int Tries);
}
