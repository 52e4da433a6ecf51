using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Store;

namespace Pinyon.Tests.Operations;

/// <summary>A conditional write without a reply may have been applied, and is never retried.</summary>
public sealed class UnknownOutcomeTests
{
    [Theory]
    [InlineData(PeerFailure.Unreachable)]
    [InlineData(PeerFailure.TimedOut)]
    [InlineData(PeerFailure.InvalidMessage)]
    internal void A_failed_conditional_write_has_an_unknown_outcome(PeerFailure failure)
    {
        var exception = new PeerException(failure, "b is away");
        var item = new PeerItem(new CacheKey(new byte[1]), When: Condition.IfAbsent);

        FailureMapper.ToException(exception, PeerOperation.Set, item).Failure.ShouldBe(CacheFailure.OutcomeUnknown);
        FailureMapper.ToException(exception, PeerOperation.Delete, item).Failure.ShouldBe(CacheFailure.OutcomeUnknown);
    }

    [Theory]
    [InlineData(PeerFailure.Unreachable, CacheFailure.OutcomeUnknown)]
    [InlineData(PeerFailure.TimedOut, CacheFailure.OutcomeUnknown)]
    [InlineData(PeerFailure.InvalidMessage, CacheFailure.OutcomeUnknown)]
    [InlineData(PeerFailure.TooLarge, CacheFailure.TooLarge)]
    [InlineData(PeerFailure.Busy, CacheFailure.Busy)]
    internal void A_failed_update_has_an_unknown_outcome_unless_it_was_rejected(
        PeerFailure failure, CacheFailure expected)
    {
        var exception = new PeerException(failure, "b is away");
        foreach (PeerUpdateKind kind in Enum.GetValues<PeerUpdateKind>())
        {
            var update = new PeerUpdate(kind);
            PeerItem item = new PeerItem("k") with { Update = update };

            FailureMapper.ToException(exception, PeerOperation.Update, item).Failure.ShouldBe(expected, $"{kind}");
        }

        FailureMapper.ToException(
            new PeerException(failure, "b is away") { WasNeverSent = true },
            PeerOperation.Update,
            new PeerItem("k") { Update = new PeerUpdate(PeerUpdateKind.Increment) })
            .Failure.ShouldNotBe(CacheFailure.OutcomeUnknown);
    }

    [Theory]
    [InlineData(PeerFailure.Unreachable)]
    [InlineData(PeerFailure.TooLarge)]
    internal void A_failed_update_transaction_has_an_unknown_outcome(PeerFailure failure)
    {
        PeerItem item = new PeerProcedure("procedure", ["k"]).ToItem(default);

        FailureMapper.ToException(new PeerException(failure, "b is away"), PeerOperation.UpdateProcedure, item)
            .Failure.ShouldBe(CacheFailure.OutcomeUnknown);
    }

    [Fact]
    public void A_write_is_not_reported_as_rejected_when_its_reply_exceeds_the_budget()
    {
        var exception = new PeerException(PeerFailure.Busy, "no room") { IsReplyFailure = true };
        var plain = new PeerItem(new CacheKey(new byte[1]));
        PeerItem conditional = plain with { When = Condition.IfAbsent };

        FailureMapper.ToException(exception, PeerOperation.Set, conditional).Failure
            .ShouldBe(CacheFailure.OutcomeUnknown);
        FailureMapper.ToException(exception, PeerOperation.Set, plain).Failure.ShouldBe(CacheFailure.TimedOut);
        FailureMapper.ToException(exception, PeerOperation.Get, plain).Failure.ShouldBe(CacheFailure.Busy);
    }

    [Fact]
    public void A_conditional_write_that_was_never_sent_keeps_its_original_failure_kind()
    {
        var exception = new PeerException(PeerFailure.Unreachable, "b is away") { WasNeverSent = true };

        FailureMapper.ToException(
                exception, PeerOperation.Set, new PeerItem(new CacheKey(new byte[1]), When: Condition.IfAbsent))
            .Failure.ShouldBe(CacheFailure.OwnerUnreachable);
    }

    [Theory]
    [InlineData(PeerFailure.Unreachable, CacheFailure.OwnerUnreachable)]
    [InlineData(PeerFailure.TimedOut, CacheFailure.TimedOut)]
    [InlineData(PeerFailure.TooLarge, CacheFailure.TooLarge)]
    [InlineData(PeerFailure.InvalidMessage, CacheFailure.InvalidReply)]
    internal void A_failed_plain_write_or_read_reports_the_original_failure(PeerFailure failure, CacheFailure expected)
    {
        var exception = new PeerException(failure, "b is away");
        var item = new PeerItem(new CacheKey(new byte[1]));

        PeerOperation[] updates = [PeerOperation.Update, PeerOperation.UpdateProcedure];
        foreach (PeerOperation operation in Enum.GetValues<PeerOperation>().Except(updates))
        {
            FailureMapper.ToException(exception, operation, item).Failure.ShouldBe(expected);
        }
    }
}
