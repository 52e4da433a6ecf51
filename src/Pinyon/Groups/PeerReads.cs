using Pinyon.Cluster;
using Pinyon.Cluster.Leases;
using Pinyon.Entries;
using Pinyon.Groups.Owned;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Budget;

namespace Pinyon.Groups;

/// <summary>Answers the gets and loads of other members.</summary>
/// <param name="budget">Counts the bytes of replies before they are copied.</param>
/// <param name="node">This node.</param>
internal sealed class PeerReads(MessageBudget budget, NodeContext node)
{
    // A reply is bounded, whatever the values are. Values of several keys are copied, until the reply is full; the rest
    // is "not sent", and asked for again. A long value is lent by the store and sent in pieces, and only as the first
    // of its reply. So each reply answers its first item at least.

    /// <summary>Bytes of copied values after which a reply is full.</summary>
    public const int FullReply = 4 << 20;

    /// <summary>The longest value that is copied among others.</summary>
    private const int LongestOfMany = 1 << 20;

    private const int MostDelayed = 4_096;

    /// <summary>How long a load goes on after its member has cancelled it. A node that was frozen finds many cancelled
    /// requests for one key, and would start a load for each (P2).</summary>
    private static readonly TimeSpan CancelDelay = TimeSpan.FromSeconds(1);

    /// <summary>Keys whose loads go on in this way.</summary>
    private int _delayed;

    /// <param name="group">The group.</param>
    /// <param name="view">The view by which this node answers.</param>
    /// <param name="request">A get or a load.</param>
    /// <param name="holder">The sender's lease, if it may keep copies.</param>
    /// <param name="cancellationToken">Cancels the wait for loads and for room.</param>
    public async ValueTask<(PeerResult[] Results, BudgetShare Share)> AnswerAsync(
        GroupOwner group,
        ClusterView view,
        PeerRequest request,
        GrantedLease? holder,
        CancellationToken cancellationToken)
    {
        group.Counters.Gets.Add(request.Items.Length);
        group.Counters.ServerRequests.Add(request.Items.Length);
        var answer = new Answers(request.Items.Length);
        BudgetShare share = BudgetShare.None;
        try
        {
            // 1. Look up what is here. What goes beyond a short message is counted before it is copied.
            (int full, int longest) = (MessageBudget.Free, PeerResult.LongestInMemory);
            bool mayTakeMore = request.Items.Length > 1;
            while (answer.Next < answer.Results.Length)
            {
                PeerResult? result = answer.Bytes > full
                    ? new PeerResult(PeerStatus.NotSent)
                    : LookUp(group, view, request, holder, answer.Next, longest);
                if (mayTakeMore && result is { Status: PeerStatus.NotSent })
                {
                    mayTakeMore = false;
                    share = await budget.EnterAsync(FullReply + LongestOfMany, request.Patience, cancellationToken)
                        ?? share;
                    if (share != BudgetShare.None) (full, longest) = (FullReply, LongestOfMany);
                    continue;
                }

                answer.Add(result);
                if (ItemTurns.EndsAt(answer.Next) && await ItemTurns.NextAsync(cancellationToken))
                {
                    throw new OperationCanceledException(cancellationToken);
                }
            }

            // 2. Lend the first value if it is long. Only a first level keeps a copy of that.
            if (answer.Results[0].Status is PeerStatus.NotSent)
            {
                bool isCopied = request.Items[0].IsHot && TryGrant(group, holder, request.Items[0]);
                EntryLook look = group.Open(request.Items[0].Key);
                answer.SetFirst(IsLoaded(group, request, look) ? null : Copied(PeerResults.Of(look), isCopied));
            }

            // 3. Load what is missing. It is in memory then, and counted until it is sent.
            if (answer.Missing is { } missing)
            {
                if (request.Header.StandIn > 0) StandIn.PingBefore(view, request);
                share.Dispose();
                answer.Take(missing, await LoadAsync(group, request, missing, cancellationToken));
                share = await budget.EnterAsync(answer.Bytes, request.Patience, cancellationToken) ?? answer.Refuse();
            }

            share.ShrinkTo(answer.Bytes);
            return (answer.Results, share);
        }
        catch
        {
            share.Dispose();
            throw;
        }
    }

    // All keys at once, so that a batch loader sees them together. It joins and starts loads of this node alone, so two
    // members that each take the other for the owner cannot wait for each other (R1).
    private async ValueTask<LoadOutcome[]> LoadAsync(
        GroupOwner group, PeerRequest request, List<int> places, CancellationToken cancellationToken)
    {
        using var late = new CancellationTokenSource(Timeout.InfiniteTimeSpan, node.TimeProvider);
        int delayed = 0;
        try
        {
            using CancellationTokenRegistration cancelled = cancellationToken.UnsafeRegister(_ => Cancel(), null);
            return await group.LoadAsync(
                [.. places.Select(place => request.Items[place].Key)],
                TimeSpan.FromMilliseconds(Math.Min(request.Header.Wait, int.MaxValue)),
                late.Token);
        }
        finally
        {
            if (delayed > 0) Interlocked.Add(ref _delayed, -delayed);
        }

        void Cancel()
        {
            delayed = places.Count;
            if (Interlocked.Add(ref _delayed, delayed) <= MostDelayed) late.CancelAfter(CancelDelay);
            else late.Cancel();
        }
    }

    private PeerResult? LookUp(
        GroupOwner group, ClusterView view, PeerRequest request, GrantedLease? holder, int place, int longest)
    {
        PeerItem item = request.Items[place];
        CacheKey key = item.Key;
        if (view.IsMoved(key.Slot, request.Header, out PeerResult moved))
        {
            node.Counters.Moved.Add(1);
            return moved;
        }

        // The holder of a copy is noted before the store is read (CopyTable).
        bool isCopied = TryGrant(group, holder, item);
        if (group.Confirm(item) is { } unchanged) return Copied(unchanged, isCopied);
        EntryLook look = group.Look(key, longest);
        return IsLoaded(group, request, look) ? null : Copied(PeerResults.Of(look), isCopied);
    }

    private static bool TryGrant(GroupOwner group, GrantedLease? holder, in PeerItem item) =>
        holder is not null && group.Copies is not null
        && group.Copies.TryGrant(holder, item.Key, isWanted: item.IsHot && group.Has(item.Key));

    private static PeerResult Copied(in PeerResult result, bool isCopied) =>
        isCopied ? result : result with { CopyFor = 0 };

    private static bool IsLoaded(GroupOwner group, PeerRequest request, in EntryLook look) =>
        look.IsMissing && request.Operation is PeerOperation.Load && group.HasLoader;

    /// <summary>The results of a request so far.</summary>
    private sealed class Answers(int count)
    {
        public PeerResult[] Results { get; } = new PeerResult[count];

        /// <summary>The item whose turn it is.</summary>
        public int Next { get; private set; }

        /// <summary>Bytes of values in memory.</summary>
        public long Bytes { get; private set; }

        /// <summary>The items that have to be loaded; null: none.</summary>
        public List<int>? Missing { get; private set; }

        /// <param name="result">The next result; null: it has to be loaded.</param>
        public void Add(in PeerResult? result)
        {
            if (result is { } known) Set(Next, known);
            else (Missing ??= []).Add(Next);
            bool isLong = Next++ == 0 && result is { Status: PeerStatus.NotSent };
            if (isLong) End();
        }

        /// <summary>Replaces the result of a long value; null: it has ended, and has to be loaded.</summary>
        public void SetFirst(in PeerResult? result)
        {
            if (result is { } known) Set(0, known);
            else Missing = [0];
        }

        public void Set(int place, in PeerResult result)
        {
            Results[place] = result;
            Bytes += result.Value.Length;
        }

        /// <summary>Takes what was loaded, until the reply is full.</summary>
        public void Take(List<int> places, LoadOutcome[] loaded)
        {
            for (int i = 0; i < loaded.Length; i++)
            {
                bool isFull = places[i] > 0 && Bytes > FullReply;
                Set(places[i], isFull ? new PeerResult(PeerStatus.NotSent) : PeerResults.Of(loaded[i]));
            }
        }

        /// <summary>All that is left is not sent.</summary>
        public void End()
        {
            while (Next < Results.Length) Results[Next++] = new PeerResult(PeerStatus.NotSent);
        }

        /// <summary>There is no room for the values.</summary>
        public BudgetShare Refuse()
        {
            for (int i = 0; i < Results.Length; i++)
            {
                bool hasValue = Results[i] is { Status: PeerStatus.Found, Value.IsEmpty: false };
                if (hasValue) Results[i] = new PeerResult(PeerStatus.Busy);
            }

            Bytes = 0;
            return BudgetShare.None;
        }
    }
}
