using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Groups.Calls;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Budget;

namespace Pinyon.Groups;

/// <summary>The caller's side of a group: brings every item of a request to its owner, in at most one hop, and back.
/// </summary>
internal sealed class GroupCaller(
    GroupOwner owner, MessageBudget wholes, ViewPublisher views, TimeSpan timeout, NodeContext node)
{
    // Members may disagree about who owns a key, for a moment while the membership changes, or for ever when their
    // lists differ. Two nodes that each take the other for the owner, with the rule that makes it harmless (R1):
    //
    //   A                                    B
    //   the owner is B: ask ──────────────►  not mine: touch nothing
    //   once more, at "A", final  ◄────────  moved (to A, by my ring)
    //   final: answer, whatever I believe
    //
    // A member that is asked never asks another. Only while a slot changes hands (SlotGives) is a final request moved
    // too, by those that do not have the slot any more, or not yet. Then the caller goes on asking, until its time is
    // over. The same holds for a second while a member may only be waiting for news of a change (NewsWait).
    //
    // While the link to the owner is down, the next member in the slot's order stands in for it (R6):
    //
    //   A                       B, the owner          C, its stand-in
    //   ask ─────────────────►  (killed, or frozen)
    //   B is down: the link remembers it, and no other request waits for B
    //   ask ────────────────────────────────────────► reads and loads at once; writes if it cannot reach B either
    //                           (back) ◄──────────── what was written in its place

    /// <summary>Between two members of which each names another one.</summary>
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(1);

    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(50);

    private readonly GroupCopies? _copies = owner.Copies;
    private readonly OwnerRequests _owners = new(owner.Name, owner.Counters, owner.Copies, wholes, views, node);
    private readonly LocalAnswers _here = new(owner, views, node);
    private readonly LostMembers _lost = new(views, node);

    public GroupOwner Owner { get; } = owner;

    public SecondLevel AsSecondLevel() => new(this, views, node);

    /// <summary>When a request that begins now must be over.</summary>
    public Deadline NewDeadline() => Deadline.After(timeout, node.TimeProvider);

    /// <summary>Reads one key; answered at once from this node's memory if it is there.</summary>
    /// <param name="key">The key.</param>
    /// <param name="load">Whether a missing entry is loaded.</param>
    /// <param name="opens">Whether a long value comes as a stream that reads it where it lies.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public ValueTask<CacheEntry?> ReadAsync(
        CacheKey key, bool load, bool opens, CancellationToken cancellationToken)
    {
        CacheItems.ThrowIfNone(key);
        return node.Meter.Request(load ? "get" : "try_get", Owner.Name) is { } watch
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

    /// <summary>Reads many keys: one call to each owner, which loads what is missing.</summary>
    public ValueTask<Answer[]> ReadManyAsync(PeerItem[] items, CancellationToken cancellationToken)
    {
        Owner.Counters.Gets.Add(items.Length);
        var call = new OwnerCall(views.Current, PeerOperation.Load, items, NewDeadline());
        return node.Meter.Request("get_many", Owner.Name) is { } watch
            ? watch.EndAsync(AskManyAsync(call, cancellationToken), CallerResults.OfMany)
            : AskManyAsync(call, cancellationToken);
    }

    /// <summary>Does one thing to one key.</summary>
    /// <exception cref="CacheException">It has no answer.</exception>
    public ValueTask<PeerResult> AskAsync(
        PeerOperation operation, PeerItem item, CancellationToken cancellationToken) =>
        AskAsync(new OwnerCall(views.Current, operation, [item], NewDeadline()), cancellationToken);

    /// <inheritdoc cref="AskAsync(PeerOperation, PeerItem, CancellationToken)"/>
    public ValueTask<PeerResult> AskAsync(OwnerCall call, CancellationToken cancellationToken) =>
        node.Meter.Request(call.Operation, Owner.Name) is { } watch
            ? watch.EndAsync(AskOneAsync(call, static result => result, cancellationToken), CallerResults.OfOne)
            : AskOneAsync(call, static result => result, cancellationToken);

    /// <summary>Does one thing to many keys.</summary>
    public ValueTask<Answer[]> AskAsync(
        PeerOperation operation, PeerItem[] items, CancellationToken cancellationToken)
    {
        var call = new OwnerCall(views.Current, operation, items, NewDeadline());
        return node.Meter.Request(operation, Owner.Name, "_many") is { } watch
            ? watch.EndAsync(AskManyAsync(call, cancellationToken), CallerResults.OfMany)
            : AskManyAsync(call, cancellationToken);
    }

    // The one path of a request. Steps 1 and 2, for many items:
    private async ValueTask<Answer[]> AskManyAsync(OwnerCall call, CancellationToken cancellationToken)
    {
        // 1. What is here as a copy is answered; the owners of all other items are asked, all at the same time.
        await AskAllAsync(call, FirstTry(call), cancellationToken);

        // 2. What needs more than one answer of its owner.
        await FinishAsync(call, cancellationToken);
        Owner.Replicas.StandInReads.Add(call.Answers.Count(answer => answer.IsStandInRead(call.Operation)));
        return call.Answers;
    }

    // The same for one item, without a frame for its one request: that would be a tenth of the request's price.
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
        // 2a. What was moved is asked of the member that was named.
        await FollowAsync(call, cancellationToken);

        // 2b. What was lost with a member is asked of the one that answers now, which may have given the slot away.
        for (int i = 0; i < LostMembers.MostTries && Array.Exists(call.Answers, static answer => answer.IsLost); i++)
        {
            List<Batch<OwnerTarget>> next = await _lost.NextAsync(call, cancellationToken);
            if (next.Count == 0) break;
            await AskAllAsync(call, next, cancellationToken);
            await FollowAsync(call, cancellationToken);
        }

        // 2c. What still has no answer is an error that says so.
        for (int i = 0; i < call.Answers.Length; i++)
        {
            Answer answer = Failures.Settle(call.Answers[i]);
            CacheException? error = answer.Error is null ? null : call.Unanswered?[i] ?? answer.Error;
            call.Answers[i] = answer with { Error = error };
        }
    }

    // While a slot changes hands, the member that was named may name another one.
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
