using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.TestKit;

namespace Pinyon.Tests.Operations;

public sealed class RoutedRequestTests
{
    [Fact]
    public async Task Redirects_to_unknown_members_that_failed_concurrently_are_not_followed_again()
    {
        await using var cluster = TestCluster.Of("a");
        Member[] unknown =
            [.. Enumerable.Range(0, RoutedRequest.MaxUnknownMembers).Select(i => TestCluster.MemberNamed($"m{i}"))];
        PeerItem[] items = [.. unknown.Select(member => new PeerItem(new CacheKey(member.Name)))];
        var failure = new PeerException(PeerFailure.Unreachable, "The connection was refused.");
        for (int round = 0; round < 1_000; round++)
        {
            var call = new RoutedRequest(cluster["a"].View, PeerOperation.Get, items, default);

            Parallel.For(0, items.Length, i => call.RecordFailure([i], new RequestTarget(null, unknown[i]), failure));

            for (int i = 0; i < items.Length; i++)
            {
                call.Outcomes[i] = new ItemOutcome(new PeerResult(PeerStatus.Moved, Owner: unknown[i]));
            }

            List<int> indexes = [.. Enumerable.Range(0, items.Length)];
            call.CreateRedirectBatches(indexes, call.View).ShouldHaveSingleItem().Target.IsLocal.ShouldBeTrue();
        }
    }
}
