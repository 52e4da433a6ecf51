using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Store;

namespace Pinyon.Tests.Operations;

public sealed class FailureMapperTests
{
    [Theory]
    [InlineData(PeerFailure.TimedOut, CacheFailure.OutcomeUnknown)]
    [InlineData(PeerFailure.InvalidMessage, CacheFailure.OutcomeUnknown)]
    [InlineData(PeerFailure.TooLarge, CacheFailure.TooLarge)]
    [InlineData(PeerFailure.Busy, CacheFailure.Busy)] // rejected by the message budget, before the request was read
    internal void A_failed_conditional_write_has_an_unknown_outcome_unless_it_was_refused(
        PeerFailure failure, CacheFailure expected)
    {
        var item = new PeerItem(new CacheKey("k"), When: Condition.IfAbsent);

        FailureMapper.ToException(new PeerException(failure, "words"), PeerOperation.Set, item).Failure
            .ShouldBe(expected);
    }
}
