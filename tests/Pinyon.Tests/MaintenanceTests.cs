using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests;

/// <summary>Tests the maintenance that a node runs every 100 ms on a timer thread.</summary>
public sealed class MaintenanceTests : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly ManualTimeProvider _time = new();
    private readonly FakeLogCollector _log = new();
    private readonly PinyonNode _node;
    private Action? _onClockRead;

    public MaintenanceTests() => _node = new PinyonNode(new PinyonNodeOptions
    {
        Name = "a",
        Membership = new StaticMembership([TestCluster.MemberNamed("a")]),
        Transport = new InProcessTransport(_time),
        MemoryBytes = 16 << 20,
        TimeProvider = new WatchedTimeProvider(_time, () => _onClockRead?.Invoke()),
        LoggerFactory = _log.CreateFactory(),
    });

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public void Consecutive_failed_ticks_are_logged_only_once()
    {
        FailFor(ticks: 3);
        FailFor(ticks: 2);

        _log.Events.Count(name => name.EndsWith(" MaintenanceFailed", StringComparison.Ordinal)).ShouldBe(2);
    }

    [Fact]
    public async Task A_tick_does_nothing_while_the_previous_tick_is_running()
    {
        using var begun = new ManualResetEventSlim();
        using var ended = new ManualResetEventSlim();
        int clockReads = 0;
        _onClockRead = () =>
        {
            if (Interlocked.Increment(ref clockReads) > 1) return;
            begun.Set();
            ended.Wait(WaitTimeout);
        };
        Task last = Task.Factory.StartNew(Tick, TaskCreationOptions.LongRunning);
        begun.Wait(WaitTimeout, TestContext.Current.CancellationToken).ShouldBeTrue();

        Tick();

        clockReads.ShouldBe(1, "the tick did not even read the clock");
        ended.Set();
        await last;

        void Tick() => _node.GetLocalGroup(PinyonNodeOptions.DefaultGroup).Maintenance.Tick(maxWork: 1);
    }

    /// <summary>Lets some ticks fail, and the next one succeed.</summary>
    private void FailFor(int ticks)
    {
        _onClockRead = () => throw new InvalidOperationException("The clock is broken.");
        for (int i = 0; i < ticks; i++) _time.Advance(TimeSpan.FromMilliseconds(100));
        _onClockRead = null;
        _time.Advance(TimeSpan.FromMilliseconds(100));
    }
}
