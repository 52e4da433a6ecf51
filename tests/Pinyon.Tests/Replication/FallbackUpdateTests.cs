using System.Text;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Replication;

/// <summary>
/// Tests atomic updates and conditional writes while the key's owner is down. The owner is a, and the fallback nodes
/// are b, c and d.
/// </summary>
public sealed class FallbackUpdateTests
{
    private const string Members = "abcd";
    private const int RecoveryMilliseconds = 3_000;

    private static readonly CacheKey Key = ChangingCluster.KeyInOrder(Members);

    [Fact]
    public void A_fallback_increment_continues_the_count_and_reaches_replica_and_owner() => Run(2, async cluster =>
    {
        await cluster.SetAsync('d', Key, "41");
        SetLinksOf(cluster, 'a', InProcessLinkState.Refused);

        (await cluster.On('d').IncrementAsync(Key)).ShouldBe(42);
        (await cluster.On('b').IncrementAsync(Key)).ShouldBe(43);
        cluster.StoredAt('c', Key).ShouldBe("43");

        await ReconnectOwnerAsync(cluster);
        (await cluster.On('d').IncrementAsync(Key)).ShouldBe(44);
    });

    [Fact]
    public void An_increment_continues_at_the_next_replica_when_the_fallback_also_fails() => Run(2, async cluster =>
    {
        await cluster.SetAsync('d', Key, "41");
        await cluster.StopAsync('a');
        await cluster.On('d').IncrementAsync(Key);
        await cluster.StopAsync('b');

        (await cluster.On('d').IncrementAsync(Key)).ShouldBe(43);
    });

    [Fact]
    public void Without_replicas_a_fallback_counter_starts_at_zero_and_overwrites_the_original() =>
        Run(0, async cluster =>
        {
            await cluster.SetAsync('d', Key, "41");
            SetLinksOf(cluster, 'a', InProcessLinkState.Refused);

            long[] counts = await Task.WhenAll("bcdbcd".Select(node => cluster.On(node).IncrementAsync(Key).AsTask()));

            counts.ShouldBe([1, 2, 3, 4, 5, 6], ignoreOrder: true);
            await ReconnectOwnerAsync(cluster);
            cluster.StoredAt('a', Key).ShouldBe("6");
        });

    [Fact]
    public void Conditional_writes_at_a_replica_use_the_versions_issued_by_the_owner() => Run(1, async cluster =>
    {
        CacheGroup group = cluster.On('d');
        ulong first = (await group.TrySetAsync(Key, ValueOf("one"), WriteCondition.IfAbsent)).Version;
        SetLinksOf(cluster, 'a', InProcessLinkState.Refused);

        (await group.TrySetAsync(Key, ValueOf("lost"), WriteCondition.IfAbsent)).IsStored.ShouldBeFalse();
        SetResult second = await group.TrySetAsync(Key, ValueOf("two"), WriteCondition.IfVersion(first));
        second.IsStored.ShouldBeTrue();
        (await group.RemoveAsync(Key, first)).ShouldBeFalse();

        await ReconnectOwnerAsync(cluster);
        cluster.StoredAt('a', Key).ShouldBe("two");
        (await group.RemoveAsync(Key, second.Version)).ShouldBeTrue("the owner has the fallback node's version");
    });

    [Fact]
    public void Conditional_writes_that_miss_at_the_fallback_leave_the_original_entry_intact() =>
        Run(0, async cluster =>
        {
            CacheGroup group = cluster.On('d');
            ulong version = (await group.TrySetAsync(Key, ValueOf("one"), WriteCondition.IfAbsent)).Version;
            SetLinksOf(cluster, 'a', InProcessLinkState.Refused);

            (await group.TrySetAsync(Key, ValueOf("two"), WriteCondition.IfVersion(version))).IsStored.ShouldBeFalse();
            (await group.RemoveAsync(Key, version)).ShouldBeFalse();
            (await group.ExpireAsync(Key, TimeSpan.FromSeconds(1))).ShouldBeFalse();

            await ReconnectOwnerAsync(cluster);
            (await cluster.GetAsync('d', Key)).ShouldBe("one");
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Updating_a_value_loaded_by_the_fallback_replaces_the_entry_of_the_owner(bool changesOnlyTheExpiration)
    {
        GroupOptions options = ChangingCluster.Group();
        options.Loader = (_, _, _) => new(ScriptedLoader.Text("1"));
        options.LoadScheduler = new ImmediateScheduler();
        ChangingCluster.Run(Members, options, async cluster =>
        {
            CacheGroup group = cluster.On('d');
            await cluster.SetAsync('d', Key, "old");
            SetLinksOf(cluster, 'a', InProcessLinkState.Refused);
            await group.GetAsync(Key);

            if (changesOnlyTheExpiration) (await group.ExpireAsync(Key, TimeSpan.FromHours(1))).ShouldBeTrue();
            else await group.IncrementAsync(Key);
            CacheEntry updated = (await group.GetIfPresentAsync(Key)).ShouldNotBeNull();

            await ReconnectOwnerAsync(cluster);
            (await group.GetIfPresentAsync(Key)).ShouldNotBeNull().Version.ShouldBe(updated.Version);
        });
    }

    [Fact]
    public void A_fallback_node_refuses_an_increment_while_it_can_reach_the_owner() => Run(1, async cluster =>
    {
        await cluster.SetAsync('d', Key, "41");
        cluster.SetLinks("a", "d", InProcessLinkState.Refused);

        (await GetIncrementFailureAsync(cluster)).ShouldBe(CacheFailure.OwnerUnreachable);

        cluster.StoredAt('a', Key).ShouldBe("41");
        cluster.StoredAt('b', Key).ShouldBe("41");
    });

    [Fact]
    public void An_increment_sent_to_a_frozen_owner_is_neither_retried_nor_applied_late() => Run(1, async cluster =>
    {
        await cluster.SetAsync('d', Key, "41");
        SetLinksOf(cluster, 'a', InProcessLinkState.Held);
        Task ping = cluster['b'].PingAsync("a");

        (await GetIncrementFailureAsync(cluster)).ShouldBe(CacheFailure.OutcomeUnknown);
        await ping;
        await cluster.PassAsync(11_000); // Until then, updates are refused.
        (await cluster.On('d').IncrementAsync(Key, 10)).ShouldBe(51);

        await ReconnectOwnerAsync(cluster);
        (await cluster.GetAsync('d', Key)).ShouldBe("51");
        cluster.StoredAt('a', Key).ShouldBe("51");
    });

    [Fact]
    public void An_increment_left_unanswered_after_a_failed_redirect_has_an_unknown_outcome() => Run(0, async cluster =>
    {
        // The owner redirects the increment to e, which has exited, and then loses the reply to the second attempt.
        cluster.Transport.SetLink(TestCluster.MemberNamed("e"), InProcessLinkState.Refused);
        cluster.Transport.Listen(TestCluster.MemberNamed("a"), new RedirectingOnce(cluster['a'].Handler, "e"));
        cluster.Transport.BeforeReply = (_, request) =>
            request.Header.IsRedirected ? throw new IOException("the connection was reset") : default;

        (await GetIncrementFailureAsync(cluster)).ShouldBe(CacheFailure.OutcomeUnknown);

        cluster.StoredAt('a', Key).ShouldBe("1");
    });

    private static void Run(int replicas, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(Members, ChangingCluster.Group(replicas), test);

    private static void SetLinksOf(ChangingCluster cluster, char node, InProcessLinkState state) =>
        cluster.SetLinks($"{node}", Members.Replace($"{node}", ""), state);

    private static Task ReconnectOwnerAsync(ChangingCluster cluster)
    {
        SetLinksOf(cluster, 'a', InProcessLinkState.Up);
        return cluster.PassAsync(RecoveryMilliseconds);
    }

    private static async Task<CacheFailure> GetIncrementFailureAsync(ChangingCluster cluster) =>
        (await Assert.ThrowsAsync<CacheException>(() => cluster.On('d').IncrementAsync(Key).AsTask())).Failure;

    private static CacheValue ValueOf(string text) => new(Encoding.ASCII.GetBytes(text));

    /// <summary>Redirects every update that has not been redirected before to another member.</summary>
    private sealed class RedirectingOnce(IPeerHandler inner, string target) : IPeerHandler
    {
        public PeerHello Hello => inner.Hello;

        public async ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
        {
            if (request is not { Operation: PeerOperation.Update, Header.IsRedirected: false })
            {
                return await inner.HandleAsync(request, cancellationToken);
            }

            var moved = new PeerResult(PeerStatus.Moved, Owner: TestCluster.MemberNamed(target));
            return new PeerReply(request.Header.RingChecksum, request.Header.Clock, [moved]);
        }
    }
}
