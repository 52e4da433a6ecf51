using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Store;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Sends a batch of items to one remote member, and resends items to that member until each has a result or an error.
/// </summary>
/// <param name="group">The group's name.</param>
/// <param name="counters">The group's counters, in which remote reads are recorded.</param>
/// <param name="nearCache">The group's near cache, or null if near caching is disabled.</param>
/// <param name="reassemblyBudget">
/// The reassembly budget, which limits the memory for large values that are being buffered for callers.
/// </param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and counters.</param>
internal sealed class PeerRequestSender(
    string group,
    GroupCounters counters,
    NearCacheCoordinator? nearCache,
    MemoryBudget reassemblyBudget,
    ViewPublisher views,
    NodeContext node)
{
    // A member rejects a write whose deadline has passed on the member's own clock, without applying it. This class
    // then resends the write to the same member, with a new deadline based on the clock value in the rejection. This
    // can repeat, because the member's hybrid logical clock jumps ahead whenever it sees a faster clock.
    //
    // Resending after "moved" or "deadline exceeded" is safe, because the reply proves that the first attempt is
    // finished. After a broken connection or a timeout, the first attempt could still arrive and overwrite another
    // caller's later write. FailoverPolicy decides about retries in those cases.

    private readonly TemporaryConnectionTable _temporaryConnections = new(views);

    /// <summary>
    /// Sends a batch to one member and records the outcomes in <paramref name="call"/>. Further requests are sent only
    /// for values that did not fit in the reply, and for writes that were rejected as past their deadline.
    /// </summary>
    /// <param name="call">The request that the batch belongs to.</param>
    /// <param name="batch">The target member and the indexes of the items to send.</param>
    /// <param name="cancellationToken">Cancels waiting for replies.</param>
    public async ValueTask SendBatchAsync(RoutedRequest call, TargetBatch batch, CancellationToken cancellationToken)
    {
        int attempts = 0;
        List<int> pending = batch.Indexes;
        try
        {
            while (pending.Count > 0)
            {
                StartedRequest? started = ++attempts == 1 ? batch.Started : null;
                SentRequest sent = started?.Frame ?? CreateRequest(call, pending, batch.Target, attempts);
                call.RecordWriteAttempt(sent.WritesExpireAt);
                PeerReply reply =
                    await (started?.Reply ?? SendAsync(call, batch.Target, sent.Request, cancellationToken));
                if (started is not null) sent = sent.WithItems(call.GetItems(pending));
                if (!call.StreamsLargeValue && reply.IsStreamed)
                {
                    reply = await ReadToEndAsync(call, reply, cancellationToken);
                }

                pending = ProcessReply(call, pending, batch.Target, sent, reply);
            }
        }
        catch (PeerException exception)
        {
            if (call.Operation.IsRead()) counters.PeerErrors.Add(pending.Count);
            call.RecordFailure(pending, batch.Target, exception);
        }
        catch (CacheException error) when (error.Failure is CacheFailure.OutcomeUnknown)
        {
            call.Fail(pending, error); // The batch was in a frame that this node has executed itself.
        }
    }

    /// <summary>
    /// Reads a reply's streamed large value into memory. First reserves the value's size in the reassembly budget,
    /// which limits the memory of all values that are being read in this way.
    /// </summary>
    /// <exception cref="PeerException">
    /// The value did not arrive before the request's deadline, or the reassembly budget had no space for it.
    /// </exception>
    public async ValueTask<PeerReply> ReadToEndAsync(
        RoutedRequest call, PeerReply reply, CancellationToken cancellationToken)
    {
        using PeerReply streamed = reply;

        // Only a collection can be this large, and a caller that does not stream needs only its type.
        if (reply.Results[0] is { Length: > StoreOptions.MaxValueBytesLimit } collection)
        {
            collection = collection with { Stream = null, NearCacheMilliseconds = 0 };
            return reply with { Results = [collection, .. reply.Results.Skip(1)] };
        }

        // Reserve the value's size in the memory budget for incoming values, but only until this method returns. After
        // that, the filled buffer belongs to the caller.
        long length = reply.Results[0].Length;
        TimeSpan wait = Deadline.GetQueueTimeout(call.Deadline.Remaining);
        using BudgetReservation? share = await reassemblyBudget.ReserveAsync(length, wait, cancellationToken);
        if (share is null)
        {
            throw new PeerException(PeerFailure.Busy, "The message budget has no space for the value.")
            {
                IsReplyFailure = true,
            };
        }

        using var timeout = new CancellationTokenSource(call.Deadline.Remaining, node.TimeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return await reply.ReadToEndAsync(linked.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PeerException(PeerFailure.TimedOut, "Timed out receiving the value.") { IsReplyFailure = true };
        }
    }

    /// <summary>
    /// Builds the request to one member for the given items, including the write deadline and any request for a read
    /// lease.
    /// </summary>
    public SentRequest CreateRequest(
        RoutedRequest call, List<int> indexes, RequestTarget target, int attempts, IFrameSender? frame = null)
    {
        ulong now = node.Clock.Now;
        ulong baseClock = Math.Max(now, call.GetHighestRejectionClock(indexes));
        ulong notAfter = call.Operation.IsWrite()
            ? HybridClock.Add(baseClock, StartWriteAttempt(call, target.Link, attempts))
            : 0;
        bool mayWait = call.Operation.WaitsForLoads() || call.Operation.HasLargeReplies() || call.Operation.IsWrite();
        long wait = mayWait ? (long)call.Deadline.WaitTimeout.TotalMilliseconds : 0;
        var header = new PeerHeader(call.View.RingChecksum, now, target.IsRedirected, notAfter, wait)
        {
            FallbackRank = target.Rank,
            LoadDepth = call.LoadDepth,
            IsSharedFrame = frame is not null,
        };

        // The owner chooses its answer by the sender's protocol version.
        if (call.Operation is PeerOperation.Explain) header = header with { Sender = call.View.Self.Name };
        PeerItem[] items = call.GetItems(indexes);
        NearCacheRequest nearCacheRequest = default;
        bool keepsCopy = call.Operation.IsNearCacheable() || call.Items[0].IsForL1;
        if (keepsCopy && nearCache is not null && target is { Rank: 0, Link: { } link })
        {
            nearCacheRequest = nearCache.PrepareRequest(call.View, link, ref header);
            bool mayAsk = header.UsesNearCache && frame is null && call.ReadsNearCache;
            if (mayAsk) items = nearCache.RequestCopies(link, items);
        }

        var request = new PeerRequest(call.Operation, group, header, items) { FrameSender = frame };
        return new SentRequest(request, nearCacheRequest, attempts, call.WritesExpireAt);
    }

    /// <summary>
    /// Processes a member's reply: updates the near cache and the counters, and records the results in
    /// <paramref name="call"/>.
    /// </summary>
    /// <returns>The indexes of the items that must be resent.</returns>
    private List<int> ProcessReply(
        RoutedRequest call, List<int> indexes, RequestTarget target, in SentRequest sent, PeerReply reply)
    {
        if (target.Link is { } link)
        {
            call.RecordReadLease(
                indexes, reply, nearCache?.ProcessReply(sent.NearCacheRequest, link, sent.Request, reply));
        }

        if (call.Operation.IsRead()) CountReads(reply, sent.Request);
        return call.RecordReply(indexes, reply, target, mayRetry: sent.Attempts < PeerRequest.MaxDeadlineRejections);
    }

    // Returns how long the receiving member may apply a write attempt that is sent now, and records when that ends.
    private TimeSpan StartWriteAttempt(RoutedRequest call, MemberLink? link, int attempts)
    {
        TimeSpan timeout = FailoverPolicy.GetWriteAttemptTimeout(call, link, attempts);
        call.RecordWriteAttempt(node.Time.Now + (long)Math.Ceiling(timeout.TotalMilliseconds));
        return timeout;
    }

    private ValueTask<PeerReply> SendAsync(
        RoutedRequest call, RequestTarget target, PeerRequest request, CancellationToken cancellationToken) =>
        target.Link is { } link
            ? link.SendAsync(request, call.Deadline.Remaining, cancellationToken)
            : SendToUnknownMemberAsync(call, target, request, cancellationToken);

    private async ValueTask<PeerReply> SendToUnknownMemberAsync(
        RoutedRequest call, RequestTarget target, PeerRequest request, CancellationToken cancellationToken)
    {
        IPeer peer = _temporaryConnections.Acquire(target.UnknownMember!);
        node.Counters.PeerCalls.Add(1);
        try
        {
            PeerReply reply = await peer.SendAsync(request, call.Deadline.Remaining, cancellationToken);
            node.Clock.Observe(reply.Clock);
            // Read a streamed value completely before the temporary connection is closed.
            return reply.IsStreamed ? await reply.ReadToEndAsync(cancellationToken) : reply;
        }
        catch (PeerException exception)
        {
            node.Counters.PeerErrors.Add(1);
            bool isBroken =
                exception is { Failure: PeerFailure.Unreachable, IsUnresponsive: false, WasNeverSent: false };
            if (isBroken && call.Operation.IsWrite() && call.IsUnconditional)
            {
                await ThrowIfExitedAsync(peer, call.Deadline, cancellationToken);
            }

            throw;
        }
        finally
        {
            _temporaryConnections.Release(target.UnknownMember!);
        }
    }

    // Pings a member that is not in this node's member list, and throws if the connection is refused. A refusal shows
    // that the member's process has exited and can no longer apply a write, so the exception lets the caller retry the
    // write elsewhere. For members in the list, MemberLink makes this check.
    private async Task ThrowIfExitedAsync(IPeer peer, Deadline deadline, CancellationToken cancellationToken)
    {
        var header = new PeerHeader(RingChecksum: 0, node.Clock.Now, IsRedirected: false, NotAfter: 0);
        try
        {
            var ping = new PeerRequest(PeerOperation.RenewReadLease, group, header, []);
            await peer.SendAsync(ping, deadline.Remaining, cancellationToken);
        }
        catch (PeerException exception) when (!exception.IsConnectionRefused)
        {
            // Ignore any failure other than a refused connection, because it does not prove that the process has
            // exited. The caller then rethrows the write's original error.
        }
    }

    private void CountReads(PeerReply reply, PeerRequest request)
    {
        int answered = 0;
        for (int i = 0; i < reply.Results.Length; i++)
        {
            switch (reply.Results[i].Status)
            {
                case PeerStatus.Found or PeerStatus.NotFound or PeerStatus.Unchanged:
                    answered++;
                    break;
                case PeerStatus.Busy when request.Items[i].ReadOptions is { Nesting: LoadNesting.NeedsFreePermit }:
                    break;
                case PeerStatus.LoadFailed or PeerStatus.Busy or PeerStatus.TimedOut:
                    counters.PeerErrors.Add(1);
                    break;
            }
        }

        counters.PeerLoads.Add(answered);
    }

    /// <summary>A request that has been sent to a member, with the state needed to process the reply.</summary>
    /// <param name="Request">The request that was sent.</param>
    /// <param name="NearCacheRequest">The near-cache state that was captured before sending.</param>
    /// <param name="Attempts">The number of attempts to this member, including this request.</param>
    /// <param name="WritesExpireAt">See <see cref="RoutedRequest.WritesExpireAt"/>.</param>
    public readonly record struct SentRequest(
        PeerRequest Request, NearCacheRequest NearCacheRequest, int Attempts, long WritesExpireAt)
    {
        public SentRequest WithItems(PeerItem[] items) =>
            this with { Request = Request with { Items = items, FrameSender = null } };
    }
}
