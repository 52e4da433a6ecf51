using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Counters;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Runs the accounting against a seeded model of PostgreSQL's counters, with 2,000 saves a second.</summary>
[Trait("Seeds", "many")]
public sealed class ChangeLedgerTests
{
    public static MatrixTheoryData<int, int> Runs => new([500, 10], Enumerable.Range(1, Tier.Size(2, 10)));

    [Theory]
    [MemberData(nameof(Runs))]
    public void Reported_saves_keep_nearly_all_tables_confirmed(int tables, int seed)
    {
        var model = new CounterModel(tables, seed);

        model.Run(seconds: 30);

        model.Removals.ShouldBe(0);
        ((double)model.ConfirmedChecks / model.Checks).ShouldBeGreaterThan(0.98);
    }

    [Theory]
    [MemberData(nameof(Runs))]
    public void Every_foreign_row_lost_report_and_killed_writer_is_found(int tables, int seed)
    {
        var model = new CounterModel(tables, seed) { UnreportedShare = 0.002, LateShare = 0.001 };

        model.Run(seconds: 30);

        model.UnreportedRows.ShouldBeGreaterThan(50);
    }

    [Fact]
    public void Only_the_first_of_frequent_changes_removes_tags_until_a_quiet_minute()
    {
        var history = new ChangeHistory();
        long[] times = [0, 15_000, 29_999, 89_000, 149_000];

        times.Select(now =>
        {
            history.Add(now);
            return history.IsFrequent(now);
        }).ShouldBe([false, false, true, true, false]);
    }

    [Theory]
    [InlineData(5, 9, 10)]
    [InlineData(5, 10, 5)]
    [InlineData(12, 20, 10)]
    public void A_range_of_another_instance_is_adopted_only_without_a_gap(long from, long to, long expected)
    {
        var ledger = new ChangeLedger();
        ledger.AddReading(Read(rows: 10, now: 1), now: 1);
        TableAccount account = ledger.Accounts.First();

        ledger.Merge(new Dictionary<ulong, AccountedRange> { [account.Id] = new(from, to) });

        account.AccountedFrom.ShouldBe(expected);
    }

    [Fact]
    public void A_repeated_report_hides_no_foreign_row()
    {
        var ledger = new ChangeLedger();
        ledger.AddReading(Read(rows: 0, now: 1), now: 1);
        var report = new CommitReport(1, Transaction: 5, [new ReportedRows(1, TableCatalog.HashName("t"), 1)]);
        foreach (long now in (long[])[2, 3, 20_000])
        {
            ledger.Judge(now);
            ledger.AddReport(report, now);
        }

        ledger.AddReading(Read(rows: 2, now: 21_000), now: 21_000);
        ledger.Judge(22_000);

        ledger.Accounts.ShouldAllBe(account => account.AccountedFrom == 2);
    }

    [Fact]
    public void A_last_reading_that_is_never_settled_keeps_no_reports_and_hides_no_row()
    {
        var ledger = new ChangeLedger();
        ledger.AddReading(Read(rows: 0, now: 1), now: 1);
        ledger.AddReading(Read(rows: 1, now: 2), now: 2);
        ledger.Judge(3);

        ledger.AddReport(new(1, Transaction: 5, [new ReportedRows(1, TableCatalog.HashName("t"), 1)]), now: 20_000);
        ledger.Accounts.ShouldAllBe(account => account.IsSettled);

        ledger.AddReading(Read(rows: 2, now: 21_000), now: 21_000);
        ledger.Judge(22_000);
        ledger.Accounts.ShouldAllBe(account => account.AccountedFrom == 2);
    }

    [Fact]
    public void A_counter_that_falls_confirms_no_earlier_position()
    {
        var ledger = new ChangeLedger();
        foreach ((long rows, long now) in ((long, long)[])[(10, 1), (3, 1000), (3, 2000), (10, 3000)])
        {
            ledger.AddReading(Read(rows, now), now);
            ledger.Judge(now + 900);
        }

        ledger.Accounts.ShouldAllBe(account => account.AccountedFrom > 10);
    }

    [Fact]
    public void Any_message_decodes_to_reports_that_fit_in_it()
    {
        var random = new Random(1);
        for (int i = 0; i < 1000; i++)
        {
            byte[] message = random.GetItems<byte>([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 255], random.Next(200));

            ReportChannel.Decode(message).Sum(report => 24 + (24 * report.Tables.Length))
                .ShouldBeLessThanOrEqualTo(message.Length);
        }
    }

    private static CounterReading Read(long rows, long now)
    {
        var snapshot = new Snapshot(firstUnfinished: (ulong)now, running: []);
        var catalog = new TableCatalog([new Relation(1, "t", RelationKind.Counted)]);
        return new(1, 1, catalog, snapshot, new Dictionary<uint, TableCounter> { [1] = new(rows, 1) }, snapshot)
        {
            StartedAt = now,
            ValidUntil = now + 4000,
        };
    }

    /// <summary>
    /// A server, its writers, and one instance that polls it. It checks every reading for a hidden row.
    /// </summary>
    private sealed class CounterModel
    {
        private const int StepsPerMillisecond = 4;

        private readonly Random _random;
        private readonly TableCatalog _catalog;
        private readonly long[] _counters;
        private readonly ChangeLedger _ledger = new();
        private readonly PriorityQueue<Action, (long Step, long Order)> _events = new();
        private readonly SortedSet<ulong> _running = [];

        /// <summary>The rows that no report will explain, with the counter that first includes each.</summary>
        private readonly List<(string Table, long Position, long PublishedAt)> _unreported = [];

        private ulong _nextTransaction = 1;
        private long _step;
        private long _order;

        public CounterModel(int tables, int seed)
        {
            _random = new Random(seed);
            _counters = new long[tables];
            _catalog = new TableCatalog(
                [.. Enumerable.Range(0, tables).Select(i => new Relation((uint)i, $"t{i}", RelationKind.Counted))]);
        }

        /// <summary>The share of commits that are foreign, whose writer is killed, or whose report is lost.</summary>
        public double UnreportedShare { get; init; }

        /// <summary>The share of reports that arrive seconds late.</summary>
        public double LateShare { get; init; }

        public int UnreportedRows => _unreported.Count;

        public int Removals { get; private set; }

        public int Checks { get; private set; }

        /// <summary>The checks in which a table allowed hits for a position from ten seconds earlier.</summary>
        public int ConfirmedChecks { get; private set; }

        private long Now => _step / StepsPerMillisecond;

        public void Run(int seconds)
        {
            After(1, Save);
            After(1, Poll);
            while (_events.TryDequeue(out Action? action, out var due) && Now < 1000 * seconds)
            {
                _step = due.Step;
                action();
            }
        }

        private void After(long steps, Action action) => _events.Enqueue(action, (_step + steps, _order++));

        private void Save()
        {
            After(_random.Next(1, 4), Save);
            ulong id = _nextTransaction++;
            _running.Add(id);
            int table = _random.Next(_counters.Length);
            bool isReported = _random.NextDouble() >= UnreportedShare;
            int delay = _random.NextDouble() < LateShare ? _random.Next(1000, 12_000) : _random.Next(2, 90);
            After(_random.Next(1, 20), () =>
            {
                _running.Remove(id);
                After(_random.Next(2), Publish);
            });

            void Publish()
            {
                _counters[table]++;
                var report = new CommitReport(1, id, [new((uint)table, TableCatalog.HashName($"t{table}"), 1)]);
                if (isReported) After(delay * StepsPerMillisecond, () => _ledger.AddReport(report, Now));
                else _unreported.Add(($"t{table}", _counters[table], Now));
            }
        }

        private void Poll()
        {
            long startedAt = Now;
            var before = new Snapshot(_nextTransaction, [.. _running]);
            After(1, () =>
            {
                var counters =
                    _counters.Index().ToDictionary(each => (uint)each.Index, each => new TableCounter(each.Item, 1));
                After(1, () =>
                {
                    var after = new Snapshot(_nextTransaction, [.. _running]);
                    var reading = new CounterReading(1, 1, _catalog, before, counters, after)
                    {
                        StartedAt = startedAt,
                        ValidUntil = startedAt + 4000,
                    };
                    _ledger.AddReading(reading, Now);
                    Judge();
                    After(100 * StepsPerMillisecond, Retry);
                });
            });

            void Retry()
            {
                Judge();
                After((Tables.All(account => account.IsSettled) ? 900 : 100) * StepsPerMillisecond, Poll);
            }
        }

        private IEnumerable<TableAccount> Tables => _ledger.Accounts;

        private void Judge()
        {
            Removals += _ledger.Judge(Now).Count(change => change.Account is not null);
            var accounts = Tables.ToDictionary(account => account.Set.Key);

            // A session can publish a row ten seconds after its commit, which leaves five seconds of the bound.
            foreach ((string table, long position, long publishedAt) in _unreported)
            {
                TableAccount account = accounts[table];
                long staleUntil = account.AccountedFrom < position ? account.ConfirmedUntil : 0;
                staleUntil.ShouldBeLessThanOrEqualTo(publishedAt + 5000);
                if (Now > publishedAt + 4000) account.AccountedFrom.ShouldBeGreaterThanOrEqualTo(position);
            }

            if (Now < 15_000) return;
            Checks += accounts.Count;
            ConfirmedChecks += accounts.Values.Count(account =>
                account.ConfirmedUntil > Now && account.AccountedFrom <= account.Counter * (Now - 10_000) / Now);
        }
    }
}
