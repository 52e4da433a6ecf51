using Microsoft.Extensions.Time.Testing;
using Pinyon.Ordering;

namespace Pinyon.Tests.Transactions;

/// <summary>
/// Checks the rule of <see cref="SnapshotCheck"/> in every interleaving of a read of two keys with a write of both,
/// and for every order of the nodes' clocks.
/// </summary>
public sealed class SnapshotCheckTests
{
    public enum Write
    {
        /// <summary>A distributed transaction writes both keys.</summary>
        AcrossOwners,

        /// <summary>One procedure writes both keys.</summary>
        AtOneOwner,

        /// <summary>A client writes the second key after its write of the first was acknowledged.</summary>
        OneAfterTheOther,
    }

    [Theory]
    [InlineData(Write.AcrossOwners, false)]
    [InlineData(Write.AcrossOwners, true)]
    [InlineData(Write.AtOneOwner, false)]
    [InlineData(Write.AtOneOwner, true)]
    [InlineData(Write.OneAfterTheOther, false)]
    [InlineData(Write.OneAfterTheOther, true)]
    public void The_check_rejects_every_read_that_has_seen_a_part_of_a_write(Write write, bool usesNearCache)
    {
        List<Model> runs = [.. GetSkews().SelectMany(skews => Explore(() => new Model(write, usesNearCache, skews)))];

        runs.ShouldContain(run => run.IsTorn, "without the check, the anomaly occurs");
        runs.ShouldNotContain(run => run.IsTorn && run.Check.IsSnapshot);
        if (!usesNearCache) runs.ShouldContain(run => run.Check.IsSnapshot && run.HasSeenWrite);
        runs.Where(run => !run.HasSeenWrite).ShouldAllBe(run => run.Check.IsSnapshot);
    }

    [Fact]
    public void The_check_is_unsound_unless_reads_advance_the_clocks_of_their_owners() =>
        GetSkews()
            .SelectMany(skews => Explore(() => new Model(Write.AcrossOwners, false, skews) { SendsClock = false }))
            .ShouldContain(run => run.IsTorn && run.Check.IsSnapshot);

    // The reader's clock is behind, equal to or ahead of each of the other three.
    private static IEnumerable<int[]> GetSkews() =>
        Enumerable.Range(0, 27).Select(static n => new[] { 1, n % 3, n / 3 % 3, n / 9 });

    // Returns the final state of each order of the enabled steps. Each order is replayed from the start.
    private static IEnumerable<Model> Explore(Func<Model> create)
    {
        Stack<int[]> prefixes = new([[]]);
        while (prefixes.TryPop(out int[]? choices))
        {
            Model model = create();
            foreach (int choice in choices) model.Take(choice);
            for (int choice = 0; choice < model.EnabledCount; choice++) prefixes.Push([.. choices, choice]);
            if (model.EnabledCount == 0) yield return model;
        }
    }

    /// <summary>A reader, a writer and two owners. A step is the arrival of one message.</summary>
    private sealed class Model
    {
        private readonly List<(Func<bool> IsEnabled, Action Run)> _steps = [];
        private readonly HybridClock _reader;
        private readonly HybridClock _writer;
        private readonly Key[] _keys;
        private readonly Write _write;
        private SnapshotCheck _check = new();

        public Model(Write write, bool usesNearCache, int[] skews)
        {
            HybridClock[] clocks = Array.ConvertAll(
                skews, skew => new HybridClock(new FakeTimeProvider(DateTimeOffset.UnixEpoch.AddSeconds(1 + skew))));
            _write = write;
            _reader = clocks[0];
            _writer = clocks[1];
            _keys = [new(clocks[2]) { HasCopy = usesNearCache }, new(clocks[write is Write.AtOneOwner ? 2 : 3])];
            Add(StartRead);
            Add(StartWrite);
        }

        public bool SendsClock { get; init; } = true;

        public SnapshotCheck Check => _check;

        public int EnabledCount => _steps.Count(static step => step.IsEnabled());

        public bool HasSeenWrite => Array.Exists(_keys, static key => key.ReadVersion != 0);

        public bool IsTorn => (_keys[0].ReadVersion != 0, _keys[1].ReadVersion != 0) switch
        {
            (false, true) => true,
            (true, false) => _write is not Write.OneAfterTheOther,
            _ => false,
        };

        public void Take(int choice)
        {
            (Func<bool> IsEnabled, Action Run) step = _steps.Where(static each => each.IsEnabled()).ElementAt(choice);
            _steps.Remove(step);
            step.Run();
        }

        private void Add(Action run, Func<bool>? isEnabled = null) => _steps.Add((isEnabled ?? (() => true), run));

        private void Send(HybridClock from, HybridClock to, Action onArrival)
        {
            ulong sent = from.Now;
            Add(() =>
            {
                to.Observe(sent);
                onArrival();
            });
        }

        private void StartRead()
        {
            ulong start = _reader.Next();
            foreach (Key key in _keys)
            {
                if (key.HasCopy) _check.Add(start, version: 0);
                else Add(() => Read(key, start), () => !key.IsLocked);
            }
        }

        private void Read(Key key, ulong start)
        {
            if (SendsClock) key.Owner.Observe(start);
            key.ReadVersion = key.Version;
            _check.Add(start, key.Version);
        }

        private void StartWrite()
        {
            (Key first, Key second) = (_keys[0], _keys[1]);
            if (_write is Write.AtOneOwner) Call(first, () => first.Version = second.Version = first.Owner.Next());
            else if (_write is Write.AcrossOwners) RunTransaction();
            else Call(first, () => Set(first), onReply: () => Call(second, () => Set(second)));
        }

        private void RunTransaction()
        {
            int prepared = 0;
            foreach (Key key in _keys) Call(key, () => key.IsLocked = true, OnPrepared);

            void OnPrepared()
            {
                if (++prepared < _keys.Length) return;
                foreach (Key key in _keys) Send(_writer, key.Owner, () => Set(key));
            }
        }

        private static void Set(Key key)
        {
            key.Version = key.Owner.Next();
            key.IsLocked = false;
        }

        // Runs a request of the writer at a key's owner, after the reader's copy has been invalidated.
        private void Call(Key key, Action run, Action? onReply = null)
        {
            Send(_writer, key.Owner, key.HasCopy ? Invalidate : Answer);

            void Invalidate() => Send(key.Owner, _reader, () =>
            {
                key.HasCopy = false;
                Send(_reader, key.Owner, Answer);
            });

            void Answer()
            {
                run();
                if (onReply is not null) Send(key.Owner, _writer, onReply);
            }
        }
    }

    private sealed class Key(HybridClock owner)
    {
        public HybridClock Owner => owner;

        /// <summary>The version of the write, or 0 before it.</summary>
        public ulong Version { get; set; }

        public ulong ReadVersion { get; set; }

        public bool IsLocked { get; set; }

        /// <summary>Whether the reader's near cache has the old value.</summary>
        public bool HasCopy { get; set; }
    }
}
