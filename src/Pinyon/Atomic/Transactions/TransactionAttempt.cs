using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.Transactions;

/// <summary>
/// The owners that take part in one attempt of a distributed transaction. It renews their leases, and tells them either
/// to commit or to abort.
/// </summary>
internal sealed class TransactionAttempt : IAsyncDisposable
{
    /// <summary>How often leases are renewed. A migration waits about this long for a transaction to abort.</summary>
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(200);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<(RequestRouter Group, string? Member), Participant> _participants = [];

    /// <summary>The members that have not answered a request yet, once for each request.</summary>
    private readonly List<Participant> _awaited = [];

    private readonly NodeContext _node;
    private readonly ITimer _timer;
    private volatile bool _hasEnded;

    public TransactionAttempt(ulong id, NodeContext node)
    {
        Id = id;
        _node = node;
        _timer = node.TimeProvider.CreateTimer(
            _ => node.Tasks.Observe(RenewAsync()), state: null, RenewalInterval, RenewalInterval);
    }

    public ulong Id { get; }

    /// <summary>Whether any owner may have granted a lock.</summary>
    public bool HoldsLocks { get; private set; }

    /// <exception cref="TransactionAbortedException">The locks have been released.</exception>
    public void ThrowIfAborted()
    {
        if (_hasEnded) throw new TransactionAbortedException();
    }

    /// <summary>
    /// Tracks the members to which a request is about to be sent. Each member's lease is renewed from then on, however
    /// long it or another member takes to answer.
    /// </summary>
    public void Track(RequestRouter group, RoutedRequest request)
    {
        long sentAt = _node.Time.Now;
        request.TrackBatchAsync = async (batch, sending) =>
        {
            var called = new Participant(group, batch.Target, CallCount: 0, sentAt);
            using (_lock.Enter()) _awaited.Add(called);
            try
            {
                await sending;
                foreach (int index in batch.Indexes) Record(called, request.Outcomes[index]);
            }
            finally
            {
                using (_lock.Enter()) _awaited.Remove(called);
            }
        };
    }

    /// <summary>Commits at all owners.</summary>
    /// <param name="hasWritten">Whether any call may have written.</param>
    /// <exception cref="TransactionAbortedException">No owner has committed a write.</exception>
    /// <exception cref="CacheException">Some owners may have committed.</exception>
    public async ValueTask CommitAsync(bool hasWritten)
    {
        // Confirm the leases unless they are fresh, so that none is lost or expires while other owners commit.
        long freshSince = _node.Time.Now - (long)(ParticipantStateMachine.LeaseDuration / 4).TotalMilliseconds;
        if (GetParticipants().Any(each => each.FirstCalledAt < freshSince)) await RenewAsync();

        Participant[] participants;
        using (_lock.Enter())
        {
            ThrowIfAborted();
            participants = TakeParticipants();
        }

        ItemOutcome[] outcomes = await SendAsync(participants, TransactionAction.Commit);
        if (outcomes.All(static outcome => outcome.IsExecuted)) return;

        bool isRefusedByAll = outcomes.All(static outcome => outcome.Result.Status is PeerStatus.Conflict);
        if (isRefusedByAll || !hasWritten) throw new TransactionAbortedException();
        ItemOutcome failed = FailureMapper.ResolveStatus(outcomes.First(static outcome => !outcome.IsExecuted));
        throw new CacheException(
            CacheFailure.OutcomeUnknown,
            "The outcome is unknown: an owner failed during the commit, so only some keys may have been written. "
                + (failed.Error?.Message ?? "Its locks had expired."));
    }

    /// <summary>Stops the calls and releases the locks at all owners that have not been told to commit.</summary>
    public Task AbortAsync() => SendAsync(TakeParticipants(), TransactionAction.Abort);

    public async ValueTask DisposeAsync()
    {
        await _timer.DisposeAsync();
        await AbortAsync();
    }

    private void Record(Participant called, in ItemOutcome outcome)
    {
        // The member has not accepted the call, so it holds nothing for it.
        if (outcome.CannotRunAtOwner || outcome.NeedsFailover) return;
        if (outcome.Result is { Owner: not null } or { Status: PeerStatus.UpdateRefused }) return;
        using (_lock.Enter())
        {
            HoldsLocks |= outcome.Result.Status is not (PeerStatus.Locked or PeerStatus.SlotMigrating);
            Participant known = _participants.GetValueOrDefault(called.Key, called);
            int callCount = known.CallCount + (outcome.IsExecuted ? 1 : 0);
            _participants[called.Key] = known with { Target = called.Target, CallCount = callCount };
        }
    }

    private Participant[] GetParticipants()
    {
        using (_lock.Enter()) return [.. _participants.Values.UnionBy(_awaited, static each => each.Key)];
    }

    private Participant[] TakeParticipants()
    {
        using (_lock.Enter())
        {
            Participant[] participants = GetParticipants();
            _participants.Clear();
            _hasEnded = true;
            return participants;
        }
    }

    private async Task RenewAsync()
    {
        // An abort is repeated while a call is awaited, because it may have overtaken that call.
        ItemOutcome[] outcomes = _hasEnded ? [] : await SendAsync(GetParticipants(), TransactionAction.Renew);
        if (_hasEnded || !outcomes.All(static outcome => outcome.IsExecuted)) await AbortAsync();
    }

    // Returns the answers of the owners that have executed a call. The transaction does not depend on the others.
    private async Task<ItemOutcome[]> SendAsync(Participant[] participants, TransactionAction action)
    {
        ItemOutcome[] outcomes = await Task.WhenAll(participants.Select(each => each.Group.SendToAsync(
            each.Target,
            PeerOperation.ControlTransaction,
            new PeerItem { Detail = new TransactionControl(Id, action, each.CallCount) })));
        return [.. outcomes.Where((_, index) => participants[index].CallCount > 0)];
    }

    private sealed record Participant(RequestRouter Group, RequestTarget Target, int CallCount, long FirstCalledAt)
    {
        public (RequestRouter, string?) Key => (Group, (Target.Link?.Member ?? Target.UnknownMember)?.Name);
    }
}
