using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>Decides which items of a load are sent again because they are still waiting for a loader.</summary>
/// <param name="call">The request, after its first attempt.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="ownersTimeout">The load timeout of the other members, or zero if they have no loader.</param>
internal sealed class LoadRepeater(RoutedRequest call, ViewPublisher views, TimeSpan ownersTimeout) : IDisposable
{
    // A load may take longer than a request. The request timeout also limits queueing, failover and the wait before a
    // stale value is served, so it is not raised. Instead, the caller asks again, at the member that owns the key then:
    //
    //   caller   load ─────────── load, ticket 7 ────────── load, ticket 8 ── the value
    //   owner    starts the load  ↑ running: ticket 7       ↑ running: ticket 8
    //
    // The ticket lets the owner continue the earlier wait (see SuspendedWaiterTable). A new owner ignores it. The
    // caller also asks again if it gets no answer in time.
    //
    // A loader's read of its own group is never queued. If the owner has no free permit, the read is repeated with the
    // loader's permit (see PermitLender). Of several such keys, one gets the permit, and the others try again.

    /// <summary>The most keys that try again for a free permit in one attempt.</summary>
    private const int MaxKeysPerLoan = 256;

    /// <summary>The deadline of the attempt with which the wait for the present loads has begun.</summary>
    private Deadline _first = call.Deadline;

    /// <summary>Whether an owner has missed an attempt. Its load may start again, so the wait is doubled.</summary>
    private bool _hasOwnerStalled;

    private int _answered;
    private uint _longestTimeout;
    private PermitLoan? _loan;

    /// <summary>Marks a request as one that a loader of the same group waits for.</summary>
    public static void Nest(RoutedRequest call, PermitLender lender)
    {
        call.Lender = lender;
        foreach (ref PeerItem item in call.Items.AsSpan())
        {
            PeerReadOptions options = item.ReadOptions ?? new();
            item = item with { ReadOptions = options with { Nesting = LoadNesting.NeedsFreePermit } };
        }
    }

    /// <summary>Prepares the items to send again, and groups them by member. The result can be empty.</summary>
    public async ValueTask<List<TargetBatch>> PlanAsync(CancellationToken cancellationToken)
    {
        List<TargetBatch> batches = PlanWaits();
        if (batches.Count > 0 || call.Lender is not { } lender) return batches;

        int[] denied = [.. Enumerable.Range(0, call.Items.Length).Where(LacksPermit).Take(MaxKeysPerLoan)];
        if (denied.Length == 0) return batches;

        _loan ??= lender.RequestLoan();
        await _loan.Available.WaitAsync(cancellationToken);
        _first = _first.Restart();
        call.View = views.Current;
        var builder = new TargetBatchBuilder(call.Items);
        foreach (int index in denied)
        {
            LoadNesting nesting = index == denied[0] ? LoadNesting.LendsPermit : LoadNesting.NeedsFreePermit;
            if (lender.HasEnded) nesting = LoadNesting.None;
            PeerReadOptions options = call.Items[index].ReadOptions! with { Nesting = nesting, LoadTicket = 0 };
            builder.Add(Repeat(index, options), index);
        }

        return builder.Build();
    }

    /// <summary>Frees the loader's permit for its other reads, or for a load on this node.</summary>
    public void ReturnLoan()
    {
        _loan?.Dispose();
        _loan = null;
    }

    public void Dispose() => ReturnLoan();

    private static bool IsAnswered(ItemOutcome outcome) =>
        outcome is { Error: null, Result.Status: PeerStatus.Found or PeerStatus.NotFound or PeerStatus.LoadFailed };

    private List<TargetBatch> PlanWaits()
    {
        // The owner loads a large batch gradually, so the timeout counts from the last attempt that has answered a key.
        int answered = call.Outcomes.Count(IsAnswered);
        if (answered > _answered) _first = _first.Restart();
        _answered = answered;

        // An owner extends the timeout while its origin keeps sending, and a new owner then needs the time again.
        uint timeout = call.Outcomes.Max(each => (each.Result.Detail as RunningLoad)?.TimeoutMilliseconds ?? 0);
        if (_longestTimeout > 0 && timeout > _longestTimeout) _first = _first.Restart();
        _longestTimeout = Math.Max(timeout, _longestTimeout);

        call.View = views.Current;
        bool hasPrivateLoads = false;
        List<TargetBatch> batches = call.CreateBatches(index =>
        {
            if (GetNextOptions(index) is not { } options) return null;
            _hasOwnerStalled |= HasNoAnswer(index) || call.Outcomes[index].Rank > 0;
            hasPrivateLoads |= call.Outcomes[index].Result.Status is PeerStatus.NotShared;
            return Repeat(index, options);
        });

        // A caller that has waited for another caller's private result gets a whole load timeout for its own load.
        if (hasPrivateLoads) _first = _first.Restart();
        return batches;
    }

    private RequestTarget Repeat(int index, PeerReadOptions options)
    {
        call.Items[index] = call.Items[index] with { ReadOptions = options, IsRepeated = true };
        return call.GetTarget(index);
    }

    private PeerReadOptions? GetNextOptions(int index)
    {
        PeerReadOptions? options = call.Items[index].ReadOptions;
        return call.Outcomes[index].Result switch
        {
            { Status: PeerStatus.NotShared } when options is not { IsPrivate: true } =>
                (options ?? new()) with { IsPrivate = true, LoadTicket = 0 },
            { Status: PeerStatus.LoadRunning, Detail: RunningLoad load }
                when MayWait(TimeSpan.FromMilliseconds(load.TimeoutMilliseconds) * (_hasOwnerStalled ? 2 : 1)) =>
                (options ?? new()) with { LoadTicket = load.Ticket },
            _ when HasNoAnswer(index) && ownersTimeout > TimeSpan.Zero && MayWait(ownersTimeout) => options ?? new(),
            _ => null,
        };
    }

    // Returns whether an attempt has timed out, or has left no time to turn to the member that serves the key now.
    private bool HasNoAnswer(int index) => call.Outcomes[index] switch
    {
        { Error.InnerException: PeerException { Failure: PeerFailure.TimedOut, IsReplyFailure: false } } => true,
        { NeedsFailover: true, FailedLink: { } failed } => call.GetTarget(index).Link != failed,
        _ => false,
    };

    private bool LacksPermit(int index) => call.Outcomes[index].Result.Status is PeerStatus.Busy
        && call.Items[index].ReadOptions is { Nesting: LoadNesting.NeedsFreePermit };

    private bool MayWait(TimeSpan loadTimeout)
    {
        // An owner waits for a good part of an attempt. If it answered at once, asking again would be a busy loop.
        if (call.Deadline.Elapsed < call.Deadline.Remaining / 4) return false;
        return _first.GetRemainingOf(loadTimeout) > TimeSpan.Zero;
    }
}
