using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

public sealed class CrashHistoryTests
{
    private readonly CrashHistory _history = new();

    [Fact]
    public void Two_processes_that_share_a_name_are_not_a_crash_loop()
    {
        for (ulong turn = 0; turn < 10; turn++) _history.Record("a", runId: turn % 2, isLeaving: false, now: 0);

        _history.FindCrashLoops(now: 0).ShouldBeEmpty();
    }

    [Fact]
    public void The_numbers_of_crashes_and_of_members_are_bounded()
    {
        for (ulong runId = 0; runId < 1000; runId++) _history.Record("a", runId, isLeaving: false, now: 0);
        for (int i = 1; i < CrashHistory.MaxMembers; i++) _history.Record($"{i}", runId: 1, isLeaving: false, now: 1);

        _history.FindCrashLoops(now: 1)["a"].ShouldBe(CrashHistory.MaxCrashes);
        _history.Record("one more", runId: 1, isLeaving: false, now: 1);
        _history.FindCrashLoops(now: 1).ShouldBeEmpty();
    }
}
