using Pinyon.Messages;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.NearCaching;

/// <summary>Tests how an owner handles arbitrary headers and items from a lease holder.</summary>
public sealed class LyingLeaseHolderTests : IAsyncDisposable
{
    private readonly NearCacheCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_request_in_the_name_of_its_receiver_gets_no_lease_and_delays_no_write()
    {
        await _cluster.SetAsync('a', "one");

        PeerReply reply = await GetAsync(holder: "a");

        (reply.LeaseId, reply.LeaseMilliseconds, reply.Results[0].NearCacheMilliseconds).ShouldBe((0ul, 0, 0));
        _cluster.SetAsync('a', "two").IsCompletedSuccessfully.ShouldBeTrue();
        _cluster['a'].Statistics.LeaseWaits.ShouldBe(0);
    }

    [Fact]
    public async Task A_request_that_impersonates_a_member_costs_a_write_only_one_invalidation()
    {
        await _cluster.SetAsync('a', "one");

        (await GetAsync(holder: "c")).LeaseId.ShouldNotBe(0ul);

        _cluster.SetAsync('a', "two").IsCompletedSuccessfully.ShouldBeTrue();
        _cluster.Calls('c', PeerOperation.Invalidate).ShouldBe(1);
        _cluster['a'].Statistics.LeaseWaits.ShouldBe(0);
    }

    [Fact]
    public void Only_the_exact_names_of_other_members_are_accepted_as_lease_holders()
    {
        string[] names = [.. Enumerable.Range(0, 1000).Select(i => $"liar-{i}"), "A", "b ", " ", "b\0", "B", "a", "b"];

        names.Where(name => _cluster['a'].View.FindReadLease(Request(name).Header) is not null)
            .ShouldBe(["b"]);
    }

    [Fact]
    public async Task A_lease_request_without_a_sender_name_gets_no_lease()
    {
        await _cluster.SetAsync('a', "one");

        PeerReply reply = await GetAsync(holder: "");

        (reply.LeaseId, reply.LeaseMilliseconds, reply.Results[0].NearCacheMilliseconds).ShouldBe((0ul, 0, 0));
        reply.Results[0].Status.ShouldBe(PeerStatus.Found);
    }

    [Fact]
    public async Task An_entry_with_the_maximum_lifetimes_is_readable_through_every_node()
    {
        PeerRequest get = Request("b");
        PeerItem item = new(_cluster.Key, "one"u8.ToArray(), TimeToLive: long.MaxValue)
        {
            TimeToIdle = long.MaxValue,
        };
        var header = new PeerHeader(_cluster['a'].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
        await _cluster['a'].Handler.HandleAsync(
            get with { Operation = PeerOperation.Set, Header = header, Items = [item] }, Cancellation);

        foreach (char node in "abcabc") // the second time from the near cache
        {
            CacheEntry? entry = await _cluster.On(node).GetIfPresentAsync(_cluster.Key, Cancellation);
            entry.ShouldNotBeNull().TimeToLive.ShouldNotBeNull().ShouldBeGreaterThan(TimeSpan.FromDays(365));
        }

        (await _cluster.On('b').ExplainAsync(_cluster.Key, Cancellation)).TimeToLive.ShouldNotBeNull();
    }

    [Fact]
    public async Task An_invalidation_from_a_nonowner_costs_only_one_near_cache_miss()
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');
        PeerRequest invalidation = Request("") with { Operation = PeerOperation.Invalidate };

        await _cluster['b'].Handler.HandleAsync(invalidation, Cancellation);
        await _cluster['b'].Handler.HandleAsync(invalidation with { Group = "unheard of" }, Cancellation);
        await _cluster['b'].Handler.HandleAsync(invalidation with { Items = [] }, Cancellation);

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeFalse();
        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeTrue();
    }

    [Fact]
    public void A_write_waits_out_the_lease_if_its_invalidation_gets_an_invalid_reply() => _cluster.Run(async () =>
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');
        _cluster.Transport.Listen(TestCluster.MemberNamed("b"), new ScriptedPeer(request => new PeerReply(
            request.Header.RingChecksum, request.Header.Clock, [new PeerResult(PeerStatus.NotFound)])));

        await _cluster.SetAsync('a', "two");

        _cluster['a'].Statistics.LeaseWaits.ShouldBe(1);
    });

    private PeerRequest Request(string holder) => new(
        PeerOperation.Get,
        PinyonNodeOptions.DefaultGroup,
        new PeerHeader(_cluster['a'].RingChecksum, 0, IsRedirected: false, NotAfter: 0)
        {
            Sender = holder,
            UsesNearCache = true,
            RequestsLease = true,
        },
        [new PeerItem(_cluster.Key)]);

    private ValueTask<PeerReply> GetAsync(string holder) =>
        _cluster['a'].Handler.HandleAsync(Request(holder), Cancellation);
}
