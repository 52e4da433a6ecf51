using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Values;

namespace Pinyon.Tests.Operations;

/// <summary>Tests a large value whose transfer starts and then stalls.</summary>
public sealed class StalledValueTests
{
    [Fact]
    public async Task A_get_whose_value_stream_stalls_fails_at_the_request_timeout()
    {
        var time = new ManualTimeProvider();
        await using var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = "a",
            Membership = new StaticMembership([TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")]),
            Transport = new Stalling(),
            TimeProvider = time,
            MemoryBytes = 16 << 20,
            RequestTimeout = TimeSpan.FromSeconds(3),
        });
        CacheKey key = TestCluster.KeysOf(node, "b").First();
        Task<CacheEntry?> asked =
            node.GetGroup("default").GetAsync(key, TestContext.Current.CancellationToken).AsTask();
        asked.IsCompleted.ShouldBeFalse();

        time.Advance(TimeSpan.FromSeconds(3));

        (await Should.ThrowAsync<CacheException>(asked)).Failure.ShouldBe(CacheFailure.TimedOut);
    }

    private sealed class Stalling : IPeerTransport, IPeer
    {
        public IPeer Connect(Member member, IPeerObserver? observer = null) => this;

        public ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            var result = new PeerResult(PeerStatus.Found) { Stream = new Silence() };
            return new(new PeerReply(request.Header.RingChecksum, request.Header.Clock, [result]));
        }
    }

    private sealed class Silence() : ValueStream(1 << 20)
    {
        protected override async ValueTask<int> ReadNextAsync(
            Memory<byte> destination, CancellationToken cancellationToken)
        {
            await new TaskCompletionSource().Task.WaitAsync(cancellationToken);
            return 0;
        }
    }
}
