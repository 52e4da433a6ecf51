using Pinyon.TestKit;
using Pinyon.Transactions;

namespace Pinyon.Tests.Transactions;

/// <summary>Explores every order in which the messages of three transactions can reach two owners.</summary>
public sealed class TransactionLockTableTests
{
    /// <summary>The program of a single operation.</summary>
    private const string Brief = "a";

    /// <summary>Locks all keys of the first owner at once.</summary>
    private const string WholeGroup = "ab*";

    // Spaces separate a transaction's rounds, and commas the concurrent requests of a round. The keys a and b have
    // one owner, and c has another. A transaction in capitals only reads.
    private static readonly string[] Programs =
        ["a c", "c a", "a,c", "ab", "b a", "c ab", "A C", "C,AB", WholeGroup, Brief];

    [Fact]
    [Trait("Tier", "integration")]
    public void Transactions_exclude_each_other_and_never_deadlock_in_any_interleaving()
    {
        // The full tier explores every triple of programs, and the integration tier every seventh.
        int step = Tier.Size(usual: 7, full: 1);
        var triples = from first in Programs from second in Programs from last in Programs select (first, second, last);

        int states = triples.Where((_, i) => i % step == 0).Sum(each => Explore(each.first, each.second, each.last));

        states.ShouldBeGreaterThan(10_000);
    }

    [Fact]
    public void Waiters_that_hold_no_locks_are_granted_the_lock_oldest_first()
    {
        List<LockRequest> granted = [];
        var table = new TransactionLockTable(granted.Add);
        LockRequest[] requests = [.. new ulong[] { 3, 4, 1, 2 }
            .Select(age => new LockRequest(new LockHolder(age, age), keys: [7], mayWaitForOlder: true))];

        Array.ForEach(requests, table.Acquire);
        for (int i = 0; i < requests.Length; i++) table.Release(granted[i].Holder);

        granted.ShouldBe([requests[0], requests[2], requests[3], requests[1]]);
    }

    [Fact]
    public void Readers_share_a_lock_but_do_not_overtake_a_waiting_writer()
    {
        var table = new TransactionLockTable(_ => { });
        LockRequest[] requests = [.. "rrwrr".Select((kind, age) =>
            new LockRequest(new((ulong)age + 1, 1) { IsShared = kind is 'r' }, keys: [7], mayWaitForOlder: true))];

        Array.ForEach(requests, table.Acquire);
        CountGranted().ShouldBe(2);
        table.Release(requests[0].Holder);
        table.Release(requests[1].Holder);
        CountGranted().ShouldBe(3);
        table.Release(requests[2].Holder);
        CountGranted().ShouldBe(5);

        int CountGranted() => requests.Count(request => request.State is LockState.Granted);
    }

    private static int Explore(params string[] programs)
    {
        HashSet<string> seen = [];
        Queue<int[]> paths = new([[]]);
        while (paths.TryDequeue(out int[]? path))
        {
            TransactionLockTable[] owners = [new(_ => { }), new(_ => { })];
            Model[] models = [.. programs.Select((program, age) => new Model(program, age, owners))];
            foreach (int choice in path) models.SelectMany(model => model.GetEvents()).ElementAt(choice)();
            string state = string.Join<Model>(" | ", models);
            if (!seen.Add(state)) continue;

            IEnumerable<char> read = models.Where(model => model.IsReader).SelectMany(model => model.GrantedKeys);
            IEnumerable<char> written = models.Where(model => !model.IsReader).SelectMany(model => model.GrantedKeys);
            written.Concat(read.Distinct()).ShouldBeUnique(state);

            // Holders that never restart count as older: the whole group for everybody, and a brief one for readers.
            bool isOldest = !programs.Contains(WholeGroup) && !(models[0].IsReader && programs.Contains(Brief));
            (isOldest && models[0].IsRefused).ShouldBeFalse($"the oldest transaction never restarts: {state}");
            int eventCount = models.Sum(model => model.GetEvents().Count());
            bool hasEnded = models.All(model => model.IsCommitted) && owners.All(owner => owner.IsEmpty);
            (eventCount == 0).ShouldBe(hasEnded, state);
            for (int choice = 0; choice < eventCount; choice++) paths.Enqueue([.. path, choice]);
        }

        return seen.Count;
    }

    /// <summary>A coordinator, which sends its rounds and then commits, or aborts and starts again.</summary>
    private sealed class Model(string program, int age, TransactionLockTable[] owners)
    {
        private readonly string[][] _rounds =
            [.. program.ToLowerInvariant().TrimEnd('*').Split(' ').Select(round => round.Split(','))];
        private readonly LockHolder[] _holders =
            program is Brief ? [LockHolder.CreateBrief()] : [Create(program, age), Create(program, age)];

        private readonly SortedDictionary<string, LockRequest> _sent = [];
        private readonly SortedSet<int> _released = [];

        public bool IsReader => _holders[0].IsShared;

        public bool IsCommitted { get; private set; }

        public bool IsRefused => _sent.Values.Any(request => request.State is LockState.Refused);

        public IEnumerable<char> GrantedKeys => _sent
            .Where(each => each.Value.State is LockState.Granted && !_released.Contains(GetOwner(each.Key)))
            .SelectMany(each => each.Key);

        public IEnumerable<Action> GetEvents()
        {
            string[] round = Array.Find(_rounds, each => !each.All(IsGranted)) ?? [];
            foreach (string keys in round.Except(_sent.Keys)) yield return () => Send(keys, round);
            if (round.Any(keys => _sent.GetValueOrDefault(keys)?.State is null or LockState.Waiting)) yield break;
            foreach (int owner in _sent.Keys.Select(GetOwner).Except(_released)) yield return () => Release(owner);
        }

        public override string ToString() =>
            $"{program}: {string.Join(' ', _sent.Select(each => each.Key + each.Value.State))} "
            + string.Concat(_released);

        private static LockHolder Create(string program, int age) =>
            new((ulong)age + 1, 1) { IsShared = char.IsUpper(program[0]), LocksGroup = program is WholeGroup };

        private static int GetOwner(string keys) => keys is "c" ? 1 : 0;

        private bool IsGranted(string keys) => _sent.GetValueOrDefault(keys)?.State is LockState.Granted;

        private void Send(string keys, string[] round)
        {
            bool mayWaitForOlder = _sent.Count == 0 && round.Length == 1;
            _sent[keys] = new LockRequest(_holders[GetOwner(keys)], keys.Select(key => (ulong)key), mayWaitForOlder);
            owners[GetOwner(keys)].Acquire(_sent[keys]);
        }

        private void Release(int owner)
        {
            owners[owner].Release(_holders[owner]);
            _released.Add(owner);
            if (!_released.SetEquals(_sent.Keys.Select(GetOwner))) return;
            IsCommitted = !IsRefused;
            if (IsCommitted) return;
            _sent.Clear();
            _released.Clear();
        }
    }
}
