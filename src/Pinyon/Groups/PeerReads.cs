using Pinyon.Cluster;
using Pinyon.Cluster.Leases;
using Pinyon.Entries;
using Pinyon.Groups.Owned;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Budget;

namespace Pinyon.Groups;

/// <summary>Serves get and load requests from other members, and bounds the memory that each reply uses.</summary>
/// <param name="budget">The message budget from which a reply's bytes are reserved before values are copied.</param>
/// <param name="node">The node's shared clocks and counters.</param>
internal sealed class PeerReads(MessageBudget budget, NodeContext node)
{
    // The size of a reply is bounded regardless of the values. Values are copied into the reply until it is full; the
    // remaining items get the status "not sent", and the sender requests them again. A large value is streamed from
    // pinned store memory, and only as the first item of a reply. Every reply therefore resolves at least its first
    // item.

    /// <summary>The number of value bytes after which a reply is full and takes no further values.</summary>
    public const int FullReply = 4 << 20;

    /// <summary>The size of the largest value that is copied into a reply to a batch, in bytes.</summary>
    private const int LongestOfMany = 1 << 20;

    private const int MostDelayed = 4_096;

    /// <summary>
    /// The time that a load continues after the requesting member has cancelled it. A node that resumes after a freeze
    /// finds many cancelled requests for one key, and without this delay would start a separate load for each.
    /// </summary>
    private static readonly TimeSpan CancelDelay = TimeSpan.FromSeconds(1);

    /// <summary>The number of keys whose loads are still running after their requests were cancelled.</summary>
    private int _delayed;

    /// <summary>
    /// Looks up the requested keys, loads the missing keys if the request is a load, and returns the results with the
    /// message budget that they occupy.
    /// </summary>
    /// <param name="group">The group to read from.</param>
    /// <param name="view">The cluster view that decides which slots this node serves.</param>
    /// <param name="request">A get or load request.</param>
    /// <param name="holder">
    /// The sender's read lease, or null if the sender must not put the results in its near cache.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting for loads and for the message budget.</param>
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
            // 1. Look up the keys in the local store. Before the reply outgrows a small message, reserve space in the
            //    message budget.
            int full = MessageBudget.Free;
            int longest = PeerResult.LongestInMemory;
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
                    if (share != BudgetShare.None)
                    {
                        full = FullReply;
                        longest = LongestOfMany;
                    }

                    continue;
                }

                answer.Add(result);
                if (ItemTurns.EndsAt(answer.Next) && await ItemTurns.NextAsync(cancellationToken))
                {
                    throw new OperationCanceledException(cancellationToken);
                }
            }

            // 2. If the first value is too large to copy, stream it from the store. Only an L1 cache may retain such a
            //    value.
            if (answer.Results[0].Status is PeerStatus.NotSent)
            {
                bool isCopied = request.Items[0].IsHot && TryGrant(group, holder, request.Items[0]);
                EntryLook look = group.Open(request.Items[0].Key);
                answer.SetFirst(IsLoaded(group, request, look) ? null : Copied(PeerResults.Of(look), isCopied));
            }

            // 3. Load the missing keys, and charge the loaded values to the message budget until the reply is sent.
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

    // Loads all missing keys in one call, so that a batch loader receives them together. Only local loads are joined or
    // started, so two members that each consider the other to be the owner cannot deadlock.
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

        // Register the lease holder before reading the store, so that a concurrent write cannot miss the holder (see
        // CopyTable).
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

    /// <summary>
    /// Collects the results for one read request, and tracks their size and the keys that must be loaded.
    /// </summary>
    private sealed class Answers(int count)
    {
        public PeerResult[] Results { get; } = new PeerResult[count];

        /// <summary>The index of the next item to look up.</summary>
        public int Next { get; private set; }

        /// <summary>The total size of the values that have been copied into the results, in bytes.</summary>
        public long Bytes { get; private set; }

        /// <summary>The indexes of the items that must be loaded, or null if there are none.</summary>
        public List<int>? Missing { get; private set; }

        /// <summary>
        /// Appends the result for the next item. If the first item is too large to copy, all other items are marked as
        /// "not sent".
        /// </summary>
        /// <param name="result">The lookup result, or null if the item must be loaded.</param>
        public void Add(in PeerResult? result)
        {
            if (result is { } known) Set(Next, known);
            else (Missing ??= []).Add(Next);
            bool isLong = Next++ == 0 && result is { Status: PeerStatus.NotSent };
            if (isLong) End();
        }

        /// <summary>
        /// Replaces the first result after a large value was opened. Null means that the entry has disappeared
        /// meanwhile and must be loaded.
        /// </summary>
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

        /// <summary>
        /// Stores the outcomes of the loads as results. Once the reply is full, the remaining items are marked as "not
        /// sent".
        /// </summary>
        public void Take(List<int> places, LoadOutcome[] loaded)
        {
            for (int i = 0; i < loaded.Length; i++)
            {
                bool isFull = places[i] > 0 && Bytes > FullReply;
                Set(places[i], isFull ? new PeerResult(PeerStatus.NotSent) : PeerResults.Of(loaded[i]));
            }
        }

        /// <summary>Marks all remaining items as "not sent", so that the sender requests them again.</summary>
        public void End()
        {
            while (Next < Results.Length) Results[Next++] = new PeerResult(PeerStatus.NotSent);
        }

        /// <summary>
        /// Replaces every result that carries a value with "busy", because the message budget has no space for the
        /// values.
        /// </summary>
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
