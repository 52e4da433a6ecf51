using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Groups.Calls;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Budget;

namespace Pinyon.Groups;

/// <summary>
/// The caller's side of a group. Routes each item of a request to the member that owns its key, in at most one hop, and
/// handles redirects and failover.
/// </summary>
internal sealed class GroupCaller(
    GroupOwner owner, MessageBudget wholes, ViewPublisher views, TimeSpan timeout, NodeContext node)
{
    // Redirects. Members can disagree about who owns a key: briefly during a membership change, or permanently if their
    // member lists differ. A member never forwards a request. It redirects the caller, and the caller's second request
    // is marked final, so two nodes that each consider the other to be the owner cannot loop:
    //
    //   A                                    B
    //   B is the owner: send ─────────────►  not the owner: change nothing
    //   retry at A, marked final  ◄────────  "moved to A" (by B's ring)
    //   final: serve it, whatever A's view says
    //
    // A final request is redirected again in only two cases: while the slot is migrating (SlotGives) and the receiver
    // no longer has it or does not have it yet, and for one second while the receiver may be waiting for membership to
    // converge (NewsWait). The caller then keeps following redirects until its deadline.
    //
    // Failover. While the link to the owner is down, the next member in the slot's preference list is the fallback
    // node:
    //
    //   A                       B, the owner          C, the fallback node
    //   request ─────────────►  (killed or frozen)
    //   the link marks B as down, so no other request waits for B
    //   request ────────────────────────────────────► reads and loads at once; writes if C cannot reach B either
    //                           (recovers) ◄───────── hinted handoff of the writes that C accepted

    /// <summary>The initial backoff delay when members keep redirecting a request to each other.</summary>
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(1);

    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(50);

    private readonly GroupCopies? _copies = owner.Copies;
    private readonly OwnerRequests _owners = new(owner.Name, owner.Counters, owner.Copies, wholes, views, node);
    private readonly LocalAnswers _here = new(owner, views, node);
    private readonly LostMembers _lost = new(views, node);

    public GroupOwner Owner { get; } = owner;

    public SecondLevel AsSecondLevel() => new(this, views, node);

    /// <summary>Returns the deadline for a request that starts now.</summary>
    public Deadline NewDeadline() => Deadline.After(timeout, node.TimeProvider);

    /// <summary>
    /// Reads one key. Completes synchronously if the entry is in this node's store or near cache; otherwise sends a
    /// request to the key's owner.
    /// </summary>
    /// <param name="key">The key to read.</param>
    /// <param name="load">Whether to call the loader on a miss.</param>
    /// <param name="opens">Whether to return a large value as a stream instead of copying it.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    public ValueTask<CacheEntry?> ReadAsync(
        CacheKey key, bool load, bool opens, CancellationToken cancellationToken)
    {
        CacheItems.ThrowIfNone(key);
        return node.Meter.Request(load ? "get" : "get_if_present", Owner.Name) is { } watch
            ? watch.EndAsync(ReadNowAsync(key, load, opens, cancellationToken), CallerResults.OfEntry)
            : ReadNowAsync(key, load, opens, cancellationToken);
    }

    private ValueTask<CacheEntry?> ReadNowAsync(
        CacheKey key, bool load, bool opens, CancellationToken cancellationToken)
    {
        Owner.Counters.Gets.Add(1);
        ClusterView view = views.Current;
        bool isOwner = view.RankToAsk(key.Slot, out MemberLink? link) == 0;
        if (view.IsMine(key.Slot))
        {
            EntryLook look = Owner.Look(key, opens ? PeerResult.LongestInMemory : int.MaxValue);
            if (look.State is EntryState.Found) return new(CacheItems.EntryOf(look));
            bool isOver = look.IsMissing ? !load || !Owner.HasLoader : look.State is EntryState.KnownAbsent;
            if (isOver) return new((CacheEntry?)null);
        }
        else if (isOwner && link is not null && _copies is not null
            && _copies.TryRead(view, link, key, out PeerResult copy))
        {
            return new(CacheItems.EntryOf(copy));
        }

        PeerOperation operation = load ? PeerOperation.Load : PeerOperation.Get;
        var call = new OwnerCall(view, operation, [new PeerItem(key)], NewDeadline()) { Opens = opens };
        return AskOneAsync(call, static result => CacheItems.EntryOf(result), cancellationToken);
    }

    /// <summary>
    /// Reads a batch of keys with one request per owner. Each owner loads the keys that it is missing.
    /// </summary>
    public ValueTask<Answer[]> ReadManyAsync(PeerItem[] items, CancellationToken cancellationToken)
    {
        Owner.Counters.Gets.Add(items.Length);
        var call = new OwnerCall(views.Current, PeerOperation.Load, items, NewDeadline());
        return node.Meter.Request("get_many", Owner.Name) is { } watch
            ? watch.EndAsync(AskManyAsync(call, cancellationToken), CallerResults.OfMany)
            : AskManyAsync(call, cancellationToken);
    }

    /// <summary>Executes one operation on one key at the key's owner, and returns the result.</summary>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<PeerResult> AskAsync(
        PeerOperation operation, PeerItem item, CancellationToken cancellationToken) =>
        AskAsync(new OwnerCall(views.Current, operation, [item], NewDeadline()), cancellationToken);

    /// <inheritdoc cref="AskAsync(PeerOperation, PeerItem, CancellationToken)"/>
    public ValueTask<PeerResult> AskAsync(OwnerCall call, CancellationToken cancellationToken) =>
        node.Meter.Request(call.Operation, Owner.Name) is { } watch
            ? watch.EndAsync(AskOneAsync(call, static result => result, cancellationToken), CallerResults.OfOne)
            : AskOneAsync(call, static result => result, cancellationToken);

    /// <summary>
    /// Executes one operation on a batch of keys with one request per owner, and returns a result or an error per item.
    /// </summary>
    public ValueTask<Answer[]> AskAsync(
        PeerOperation operation, PeerItem[] items, CancellationToken cancellationToken)
    {
        var call = new OwnerCall(views.Current, operation, items, NewDeadline());
        return node.Meter.Request(operation, Owner.Name, "_many") is { } watch
            ? watch.EndAsync(AskManyAsync(call, cancellationToken), CallerResults.OfMany)
            : AskManyAsync(call, cancellationToken);
    }

    // Routes a batch: sends each item to its owner, then resolves redirects and failures.
    private async ValueTask<Answer[]> AskManyAsync(OwnerCall call, CancellationToken cancellationToken)
    {
        // 1. Serve what the near cache has, and send all other items to their owners in parallel.
        await AskAllAsync(call, FirstTry(call), cancellationToken);

        // 2. Follow redirects and fail over for the items that the first round did not resolve.
        await FinishAsync(call, cancellationToken);
        Owner.Replicas.StandInReads.Add(call.Answers.Count(answer => answer.IsStandInRead(call.Operation)));
        return call.Answers;
    }

    // Routes a single item, with the same steps as a batch. The first request is sent inline, because another async
    // state machine would add about 10% to the cost of the request.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<T> AskOneAsync<T>(
        OwnerCall call, Func<PeerResult, T> resultOf, CancellationToken cancellationToken)
    {
        OwnerTarget target = call.TargetOf(0);
        if (target.Link is { } link)
        {
            IReadOnlyList<int> open = OwnerCall.First;
            try
            {
                OwnerRequests.Sent sent = _owners.Begin(call, open, target, tries: 1);
                PeerReply reply = await link.AskAsync(sent.Request, call.Deadline.Remaining, cancellationToken);
                bool isWhole = call.Opens || !reply.IsStreamed;
                if (!isWhole) reply = await _owners.ReadToEndAsync(call, reply, cancellationToken);
                open = _owners.End(call, open, target, sent, reply);
            }
            catch (PeerException fault)
            {
                open = _owners.Fail(call, open, target, fault);
            }

            if (open.Count > 0) await _owners.AskAsync(call, OwnerCall.Only(target), tries: 1, cancellationToken);
        }
        else
        {
            await _here.AnswerAsync(call, OwnerCall.Only(target), cancellationToken);
        }

        if (!call.IsFound(0)) await FinishAsync(call, cancellationToken);
        Answer answer = call.Answers[0];
        if (answer.IsStandInRead(call.Operation)) Owner.Replicas.StandInReads.Add(1);
        return answer.Error is { } error ? throw error : resultOf(answer.Result);
    }

    private async ValueTask FinishAsync(OwnerCall call, CancellationToken cancellationToken)
    {
        // 2a. Resend redirected items to the members that the redirects name.
        await FollowAsync(call, cancellationToken);

        // 2b. Resend items whose member was unreachable to the member that serves the slot now. That member may
        // redirect them again.
        for (int i = 0; i < LostMembers.MostTries && Array.Exists(call.Answers, static answer => answer.IsLost); i++)
        {
            List<Batch<OwnerTarget>> next = await _lost.NextAsync(call, cancellationToken);
            if (next.Count == 0) break;
            await AskAllAsync(call, next, cancellationToken);
            await FollowAsync(call, cancellationToken);
        }

        // 2c. Convert each remaining failure status into an exception. For a retried write, report the first attempt's
        // error, because that attempt may have been applied.
        for (int i = 0; i < call.Answers.Length; i++)
        {
            Answer answer = Failures.Settle(call.Answers[i]);
            CacheException? error = answer.Error is null ? null : call.Unanswered?[i] ?? answer.Error;
            call.Answers[i] = answer with { Error = error };
        }
    }

    // Follows redirects until none is left or the deadline passes. During a slot migration the redirect target can
    // redirect again, so back off exponentially from the third redirect on.
    private async ValueTask FollowAsync(OwnerCall call, CancellationToken cancellationToken)
    {
        TimeSpan pause = ShortestPause;
        for (int hop = 1; call.Moved(views.Current) is { Count: > 0 } moved; hop++)
        {
            if (call.Deadline.Remaining == TimeSpan.Zero) break;
            if (hop > 2)
            {
                await Task.Delay(pause, node.TimeProvider, cancellationToken);
                pause = 2 * pause < LongestPause ? 2 * pause : LongestPause;
            }

            await AskAllAsync(call, moved, cancellationToken);
        }
    }

    /// <summary>Serves the items that are in the near cache, and groups the other items by target member.</summary>
    private List<Batch<OwnerTarget>> FirstTry(OwnerCall call) => call.Batches(place =>
    {
        CacheKey key = call.Items[place].Key;
        OwnerTarget target = call.TargetOf(place);
        if (call.Operation.MayBeCopied() && target is { Rank: 0, Link: { } link } && _copies is not null
            && _copies.TryRead(call.View, link, key, out PeerResult copy))
        {
            call.Answers[place] = new Answer(copy);
            return null;
        }

        return target;
    });

    private ValueTask AskAllAsync(
        OwnerCall call, List<Batch<OwnerTarget>> batches, CancellationToken cancellationToken)
    {
        if (batches.Count == 0) return default;
        return batches.Count == 1
            ? AskBatchAsync(call, batches[0], cancellationToken)
            : new(Task.WhenAll(batches.Select(batch => AskBatchAsync(call, batch, cancellationToken).AsTask())));
    }

    private ValueTask AskBatchAsync(
        OwnerCall call, Batch<OwnerTarget> batch, CancellationToken cancellationToken) => batch.Target.IsHere
        ? _here.AnswerAsync(call, batch, cancellationToken)
        : _owners.AskAsync(call, batch, tries: 0, cancellationToken);
}
