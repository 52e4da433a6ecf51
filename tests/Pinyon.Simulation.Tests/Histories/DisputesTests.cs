using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests.Histories;

/// <summary>Tests which histories are allowed while members disagree about an owner.</summary>
public sealed class DisputesTests
{
    [Fact]
    public void A_write_that_spans_a_membership_change_may_be_lost() => Allows(
        Set(1, 0, 50), Change(10, 20, OperationOutcome.Unknown), Get(null, 30, 31), Get(null, 60, 61)).ShouldBeTrue();

    [Fact]
    public void A_write_in_flight_when_a_member_fails_may_take_effect_twice()
    {
        Operation lost = Change(10, 20, OperationOutcome.Failed);

        Allows(Set(1, 0, 50), Get(1, 5, 6), lost, Set(2, 30, 31), Get(1, 40, 41)).ShouldBeTrue();
        Allows(Set(1, 0, 25), Get(1, 5, 6), lost, Set(2, 30, 31), Get(1, 40, 41)).ShouldBeFalse("it was over");
        Allows(Set(1, 0, 50), Get(1, 5, 6), Set(2, 30, 31), Get(1, 40, 41)).ShouldBeFalse("no member was lost");
    }

    [Theory]
    [InlineData(1, false)] // overwritten before the failure
    [InlineData(2, true)]
    [InlineData(3, true)]
    [InlineData(4, false)] // written after the read
    [InlineData(5, false)] // never written
    public void A_read_during_a_failure_may_return_only_values_current_since_its_onset(long value, bool isAllowed) =>
        Allows(Set(1, 0, 1), Set(2, 2, 3), Failure(), Set(3, 11, 12), Get(value, 13, 14), Set(4, 15, 16))
            .ShouldBe(isAllowed);

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void A_migration_target_may_lack_only_the_last_writes_before_a_failure(long value, bool isAllowed)
    {
        Operation failure = Failure(new() { MaxCopyLag = TimeSpan.FromSeconds(4) });
        Operation[] history = [Set(1, 0, 1), Set(2, 2, 3), Set(3, 7, 8), failure];

        Allows([.. history, Get(value, 13, 14)]).ShouldBe(isAllowed);
        Allows([.. history, Get(value, 21, 22)]).ShouldBeFalse("the failure is over");
    }

    [Fact]
    public void A_deleted_value_may_reappear_only_if_an_expiring_load_replaced_the_tombstone()
    {
        Operation failure = Failure(new() { LoadsExpire = true });
        Operation load = Set(2, 15, 16) with { Kind = OperationKind.Load };
        Operation[] history = [Set(1, 11, 12), Delete(13, 14), Get(1, 21, 22)];

        Allows([failure, load, .. history]).ShouldBeTrue();
        Allows([failure, .. history]).ShouldBeFalse("the record of the delete remains");
        Allows([Failure(), load, .. history]).ShouldBeFalse("the loaded value remains");
    }

    [Fact]
    public void A_read_during_a_failure_must_not_return_a_key_deleted_beforehand() =>
        Allows(Set(1, 0, 1), Delete(2, 3), Failure(), Get(1, 13, 14)).ShouldBeFalse();

    [Theory]
    [InlineData(9, false)]
    [InlineData(12, true)]
    public void A_failure_may_hide_an_already_observed_write_only_if_unacknowledged(int end, bool isAllowed) =>
        Allows(Set(1, 0, 1), Set(2, 2, end), Get(2, 3, 4), Failure(), Get(1, 13, 14)).ShouldBe(isAllowed);

    [Theory]
    [InlineData(9, false)]
    [InlineData(12, true)]
    public void A_GetAndRemove_that_finds_nothing_is_checked_like_a_plain_read(int deleteEnd, bool isAllowed)
    {
        Operation take = Get(null, 3, 4) with { Kind = OperationKind.GetAndRemove };

        Allows(Set(1, 0, 1), Delete(2, deleteEnd), take, Failure(), Get(1, 13, 14)).ShouldBe(isAllowed);
        Allows(Set(1, 0, 1), Delete(2, deleteEnd), take with { Before = 1 }, Failure(), Get(1, 13, 14))
            .ShouldBeFalse("this removal was replicated");
    }

    [Fact]
    public void A_write_that_outlasts_a_failure_may_take_effect_after_the_failure()
    {
        Operation[] history = [Failure(), Set(1, 11, 12), Set(2, 13, 14), Set(3, 18, 25)];

        Allows([.. history, Get(2, 21, 22)]).ShouldBeTrue();
        Allows([.. history, Get(1, 21, 22)]).ShouldBeFalse("it was overwritten during the failure");
        Allows([.. history, Get(2, 26, 27)]).ShouldBeFalse("the last write has completed");
    }

    [Fact]
    public void A_second_failure_must_not_revive_a_write_that_lost_during_the_first()
    {
        Operation second = Change(30, 40, OperationOutcome.Failed);
        Operation[] history = [Failure(), Set(1, 11, 14), Set(2, 12, 13), Get(2, 21, 22), second];

        Allows([.. history, Get(2, 31, 32)]).ShouldBeTrue();
        Allows([.. history, Get(1, 31, 32)]).ShouldBeFalse();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_read_during_a_failure_may_miss_only_if_the_failure_permits_misses(bool mayMiss) =>
        Allows(Set(1, 0, 1), Failure(new() { MayMiss = mayMiss }), Get(null, 13, 14)).ShouldBe(mayMiss);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_value_deleted_during_a_failure_may_reappear_only_with_clock_skew(bool mayReorder) =>
        Allows(Failure(new() { MayReorderWrites = mayReorder }), Set(1, 11, 12), Delete(13, 14), Get(1, 21, 22))
            .ShouldBe(mayReorder);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_write_during_a_failure_may_be_lost_only_if_the_failure_permits_loss(bool mayLose) =>
        Allows(Set(1, 0, 1), Failure(new() { MayLoseWrites = mayLose }), Set(2, 11, 12), Get(1, 21, 22))
            .ShouldBe(mayLose);

    [Theory]
    [InlineData(100, true)] // both increments were lost
    [InlineData(105, true)]
    [InlineData(110, true)] // the first was repeated
    [InlineData(135, true)]
    [InlineData(101, false)]
    [InlineData(1032, false)] // based on an overwritten value
    public void After_a_failure_a_counter_must_have_a_value_its_increments_can_produce(long value, bool isAllowed)
    {
        Operation unanswered = Add(30, null, 13, 14) with { Outcome = OperationOutcome.Unknown };
        Operation[] history = [Set(1002, 0, 1), Set(100, 2, 3), Failure(), Add(5, 105, 11, 12), unanswered];

        Allows([.. history, Get(value, 21, 22), Add(7, value + 7, 23, 24)]).ShouldBe(isAllowed);
        Allows([.. history, Get(value, 15, 16)]).ShouldBe(isAllowed);
        Allows([.. history, Get(value, 21, 22), Add(7, value + 8, 23, 24)]).ShouldBeFalse();
    }

    [Fact]
    public void An_increment_must_not_use_a_value_overwritten_before_the_failure() =>
        Allows(Set(1002, 0, 1), Set(100, 2, 3), Failure(), Add(5, 1007, 11, 12)).ShouldBeFalse();

    [Fact]
    public void The_checker_distinguishes_equal_removals_that_end_at_different_times()
    {
        Operation slow = Get(null, 11, 50) with { Kind = OperationKind.GetAndRemove };
        Operation fast = Get(null, 12, 13) with { Kind = OperationKind.GetAndRemove };
        Operation lost = Change(10, 20, OperationOutcome.Failed);
        Operation[] others = [Set(1, 0, 1), lost, Get(null, 21, 22), Set(2, 30, 31), Get(null, 40, 41)];

        Allows([slow, fast, .. others]).ShouldBeTrue();
        Allows([fast, .. others]).ShouldBeFalse();
    }

    [Fact]
    public void A_write_retried_after_a_failure_may_take_effect_again_after_a_load()
    {
        Operation load = Set(2, 24, 25) with { Kind = OperationKind.Load };
        Operation[] history = [Set(1, 11, 40), Get(1, 21, 22), Get(2, 23, 30), load, Get(1, 26, 27)];

        Allows([Change(10, 20, OperationOutcome.Failed), .. history]).ShouldBeTrue();
        Allows(history).ShouldBeFalse();
    }

    private static bool Allows(params Operation[] operations) =>
        Consistency.Register.Allows(Disputes.Relax(operations, Consistency.Register))
        && new DisputedReadRule(operations, Consistency.Register).FindViolation() is null;

    private static Operation Failure(Excuse? excuse = null) =>
        Change(10, 20, OperationOutcome.Failed) with { Excuse = excuse ?? new Excuse() };

    private static Operation Delete(int start, int end) => Get(null, start, end) with { Kind = OperationKind.Delete };

    private static Operation Add(long delta, long? result, int start, int end) =>
        Get(result, start, end) with { Kind = OperationKind.Increment, Argument = delta };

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
