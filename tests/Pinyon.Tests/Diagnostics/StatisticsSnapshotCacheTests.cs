using System.Diagnostics.Metrics;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Diagnostics;

namespace Pinyon.Tests.Diagnostics;

/// <summary>Tests how often a node's statistics are read for metric listeners.</summary>
public sealed class StatisticsSnapshotCacheTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly CountedNode _node = new();
    private readonly Meter _meter = new("readings");
    private readonly List<(string Name, long Value)> _measured = [];
    private readonly NodeInstruments _instruments;

    public StatisticsSnapshotCacheTests() =>
        _instruments = new NodeInstruments(_meter, "a", new StatisticsSnapshotCache(_node, _time));

    public void Dispose()
    {
        _instruments.Dispose();
        _meter.Dispose();
    }

    [Fact]
    public void A_scrape_of_all_instruments_reads_the_counters_once()
    {
        using MeterListener all = Listen(_ => true);

        all.RecordObservableInstruments();

        _measured.Count.ShouldBeGreaterThan(30);
        (_node.StatisticsRead, _node.GroupsRead).ShouldBe((1, 1));
    }

    [Fact]
    public void Each_scrape_reads_the_current_counters()
    {
        using MeterListener all = Listen(_ => true);

        for (int i = 1; i <= 3; i++)
        {
            _node.Reads = i;
            all.RecordObservableInstruments();
        }

        ValuesOf("pinyon.reads").ShouldBe([1, 2, 3]);
        _node.GroupsRead.ShouldBe(3);
    }

    [Fact]
    public void A_listener_gets_no_stale_counters_from_the_scrape_of_another_listener()
    {
        using MeterListener writes = Listen(name => name == "pinyon.writes");
        using MeterListener reads = Listen(name => name == "pinyon.reads");
        writes.RecordObservableInstruments();

        _node.Reads = 5;
        _time.Advance(TimeSpan.FromSeconds(10));
        reads.RecordObservableInstruments();

        ValuesOf("pinyon.reads").ShouldBe([5]);
    }

    [Fact]
    public void Dispose_waits_for_a_running_snapshot_and_prevents_further_snapshots()
    {
        using MeterListener all = Listen(_ => true);
        (bool hasBegun, bool hasEnded, bool hasEndedEarly) = (false, false, false);
        var ending = new Thread(() =>
        {
            Volatile.Write(ref hasBegun, true);
            _instruments.Dispose();
            Volatile.Write(ref hasEnded, true);
        });
        _node.WhenRead = () =>
        {
            ending.Start();
            SpinWait.SpinUntil(() => Volatile.Read(ref hasBegun));
            SpinWait.SpinUntil(() =>
                Volatile.Read(ref hasEnded) || ending.ThreadState.HasFlag(ThreadState.WaitSleepJoin));
            hasEndedEarly = Volatile.Read(ref hasEnded);
        };

        all.RecordObservableInstruments();
        ending.Join();
        all.RecordObservableInstruments();

        hasEndedEarly.ShouldBeFalse("the node would dispose its stores while they are read");
        _node.GroupsRead.ShouldBe(1);
    }

    private long[] ValuesOf(string name) => [.. _measured.Where(one => one.Name == name).Select(one => one.Value)];

    private MeterListener Listen(Func<string, bool> takes)
    {
        var listener = new MeterListener
        {
            InstrumentPublished = (instrument, listener) =>
            {
                if (instrument.Meter == _meter && takes(instrument.Name)) listener.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>(
            (instrument, value, _, _) => _measured.Add((instrument.Name, value)));
        listener.Start();
        return listener;
    }

    private sealed class CountedNode : INodeStatisticsSource
    {
        public int StatisticsRead { get; private set; }

        public int GroupsRead { get; private set; }

        public long Reads { get; set; }

        public Action? WhenRead { get; set; }

        public IEnumerable<PatternCount> PatternCounts => [new(PatternCount.Reads, "default", "*", "hit", Reads)];

        public NodeStatistics Statistics
        {
            get
            {
                StatisticsRead++;
                WhenRead?.Invoke();
                return default;
            }
        }

        public IEnumerable<KeyValuePair<string, GroupStatistics>> Groups
        {
            get
            {
                GroupsRead++;
                return [new("default", new GroupStatistics())];
            }
        }
    }
}
