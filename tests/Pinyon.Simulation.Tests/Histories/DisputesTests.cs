using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests.Histories;

/// <summary>Tests which histories are allowed while members disagree about an owner.</summary>
public sealed class DisputesTests
{
    [Fact]
    public void Write_ThatLastsLongerThanAChange_MayBeLostInIt() => Allows(
        Set(1, 0, 50), Change(10, 20, OperationOutcome.Unknown), Get(null, 30, 31), Get(null, 60, 61)).ShouldBeTrue();

    [Fact]
    public void Write_WhoseMemberIsLost_MayTakeEffectTwice()
    {
        Operation lost = Change(10, 20, OperationOutcome.Failed);

        Allows(Set(1, 0, 50), Get(1, 5, 6), lost, Set(2, 30, 31), Get(1, 40, 41)).ShouldBeTrue();
        Allows(Set(1, 0, 25), Get(1, 5, 6), lost, Set(2, 30, 31), Get(1, 40, 41)).ShouldBeFalse("it was over");
        Allows(Set(1, 0, 50), Get(1, 5, 6), Set(2, 30, 31), Get(1, 40, 41)).ShouldBeFalse("no member was lost");
    }

    [Fact]
    public void Updates_AreCheckedUntilAMemberIsLost()
    {
        Operation update = Set(5, 11, 12) with { Kind = OperationKind.Increment, Argument = 5 };
        Operation lost = Change(10, 20, OperationOutcome.Failed);

        Allows(Set(1, 0, 1), lost, update, Get(9, 30, 31)).ShouldBeTrue();
        Allows(Set(1, 0, 1), Get(9, 2, 3), lost, update).ShouldBeFalse();
    }

    [Fact]
    public void Removals_WithDifferentLatestEffectTimes_AreNotInterchangeable()
    {
        Operation slow = Get(null, 11, 50) with { Kind = OperationKind.GetAndRemove };
        Operation fast = Get(null, 12, 13) with { Kind = OperationKind.GetAndRemove };
        Operation lost = Change(10, 20, OperationOutcome.Failed);
        Operation[] others = [Set(1, 0, 1), lost, Get(null, 21, 22), Set(2, 30, 31), Get(null, 40, 41)];

        Allows([slow, fast, .. others]).ShouldBeTrue();
        Allows([slow, .. others]).ShouldBeFalse();
    }

    [Fact]
    public void Write_ThatIsSentAgain_MayFollowALoad()
    {
        Operation load = Set(2, 24, 25) with { Kind = OperationKind.Load };
        Operation[] history = [Set(1, 11, 40), Get(1, 21, 22), Get(2, 23, 30), load, Get(1, 26, 27)];

        Allows([Change(10, 20, OperationOutcome.Failed), .. history]).ShouldBeTrue();
        Allows(history).ShouldBeFalse();
    }

    private static bool Allows(params Operation[] operations) =>
        Consistency.Register.Allows(Disputes.Relax(operations));

    private static Operation Set(long value, int start, int end) => new()
    {
        Client = "client",
        Kind = OperationKind.Set,
        Value = value,
        Start = At(start),
        End = At(end),
    };

    private static Operation Get(long? value, int start, int end) =>
        Set(0, start, end) with { Kind = OperationKind.Get, Value = value };

    private static Operation Change(int start, int end, OperationOutcome outcome) =>
        Set(0, start, end) with { Kind = OperationKind.Change, Value = null, Outcome = outcome };

    private static Moment At(int order) => new(order, TimeSpan.FromSeconds(order));
}
