using Pinyon.Transactions;

namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>Explores every order of the events that can reach a participant.</summary>
public sealed class ParticipantStateMachineTests
{
    private const int MaxCalls = 3;

    /// <summary>The documented lease is 1.8 seconds, which is two steps of time.</summary>
    private const int LeaseSteps = 2, StepMilliseconds = 900;

    [Fact]
    public void No_order_of_events_releases_a_transaction_too_early_or_commits_an_aborted_one()
    {
        HashSet<string> seen = [];
        HashSet<ParticipantState> states = [];
        Queue<int[]> paths = new([[]]);
        while (paths.TryDequeue(out int[]? path))
        {
            var model = new Model();
            foreach (int choice in path) model.Raise(choice);
            if (!seen.Add(model.Fingerprint)) continue;

            states.Add(model.State);
            for (int choice = 0; choice < model.GetEvents().Count(); choice++) paths.Enqueue([.. path, choice]);
        }

        states.ShouldBe(Enum.GetValues<ParticipantState>(), ignoreOrder: true);
    }

    /// <summary>A driver that raises any event that is possible, and knows which answer the protocol needs.</summary>
    private sealed class Model
    {
        private readonly ParticipantStateMachine _machine = new(createdAt: 0);
        private readonly List<string> _trace = [];
        private Work _work;
        private long _now;
        private int _silentSteps;
        private int _calls;
        private bool _isAborted;
        private bool _hasLostSlot;
        private bool _hasCommitStarted;

        private enum Work
        {
            None,
            Locking,
            Running,
            Returning,
            Committing,
        }

        public ParticipantState State => _machine.State;

        public string Fingerprint =>
            $"{State} {_work} {_silentSteps} {_calls} {_isAborted} {_hasLostSlot} {_hasCommitStarted}";

        private string Trace => string.Join(", ", _trace);

        private bool IsInCall => _work is Work.Locking or Work.Running or Work.Returning;

        private bool IsOpen => !_isAborted && !_hasCommitStarted;

        public IEnumerable<(string Name, Action Raise)> GetEvents()
        {
            yield return ("time passes", PassTime);
            yield return ("tick", Tick);
            yield return ("renew", () => Renew(_calls));
            yield return ("renew after a lost call", () => Renew(_calls + 1));
            yield return ("commit", () => Commit(_calls));
            yield return ("commit after a lost call", () => Commit(_calls + 1));
            yield return ("abort", Abort);
            yield return ("slot lost", LoseSlot);
            if (!IsInCall && _calls < MaxCalls) yield return ("call", Call);
            if (_work is Work.Locking) yield return ("locks granted", GrantLocks);
            if (IsInCall) yield return ("call finished", FinishCall);
            if (_work is Work.Committing) yield return ("commit finished", FinishCommit);
        }

        public void Raise(int choice)
        {
            (string name, Action raise) = GetEvents().ElementAt(choice);
            _trace.Add(name);
            raise();

            bool mustRelease = !IsOpen && _work is Work.None;
            (State is ParticipantState.Ended).ShouldBe(mustRelease, Trace);
            (State is ParticipantState.Aborting).ShouldBe(_isAborted && IsInCall, Trace);
        }

        private void PassTime()
        {
            _now += StepMilliseconds;
            _silentSteps = Math.Min(_silentSteps + 1, LeaseSteps);
        }

        private void Tick()
        {
            ExpectExpiration();
            _machine.OnTick(_now);
        }

        private void Renew(int callCount)
        {
            ExpectExpiration();
            bool mustRenew = IsOpen && !_hasLostSlot && callCount == _calls;
            _machine.OnRenew(_now, callCount).ShouldBe(mustRenew, Trace);
            if (mustRenew) _silentSteps = 0;
        }

        private void Commit(int callCount)
        {
            ExpectExpiration();
            if (IsInCall || callCount > _calls) ExpectAbort();
            _machine.OnCommit(_now, callCount).ShouldBe(IsOpen, Trace);
            if (!IsOpen) return;
            _hasCommitStarted = true;
            _work = Work.Committing;
        }

        private void FinishCommit()
        {
            _machine.OnCommitFinished();
            _work = Work.None;
        }

        private void Abort()
        {
            ExpectAbort();
            _machine.OnAbort();
        }

        private void LoseSlot()
        {
            _hasLostSlot = true;
            if (IsInCall) ExpectAbort();
            _machine.OnSeal();
        }

        private void Call()
        {
            ExpectExpiration();
            if (_hasLostSlot) ExpectAbort();
            _machine.OnCall(_now).ShouldBe(IsOpen, Trace);
            if (!IsOpen) return;
            _work = Work.Locking;
            _silentSteps = 0;
        }

        private void GrantLocks()
        {
            ExpectExpiration();
            _machine.OnLocksGranted(_now).ShouldBe(IsOpen, Trace);
            _work = IsOpen ? Work.Running : Work.Returning;
        }

        private void FinishCall()
        {
            int executedCalls = _work is Work.Running ? 1 : 0;
            if (_work is Work.Running) _silentSteps = 0;
            _calls += executedCalls;
            _work = Work.None;
            ExpectExpiration();
            _machine.OnCallFinished(_now, executedCalls).ShouldBe(IsOpen, Trace);
        }

        private void ExpectExpiration()
        {
            if (_silentSteps == LeaseSteps && _work is not Work.Running) ExpectAbort();
        }

        private void ExpectAbort() => _isAborted |= !_hasCommitStarted;
    }
}
