using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Tests.Transfers;
using Pinyon.Values;

namespace Pinyon.Peering.Tests.Protocol;

/// <summary>A member of protocol 3 receives nothing that protocol 4 has added to loaded entries.</summary>
public sealed class PreviousProtocolTests
{
    private static readonly PeerHeader Header = new(RingChecksum: 1, Clock: 2, IsRedirected: false, NotAfter: 3);
    private static readonly PeerItem Item = new(new CacheKey("pine"), "nut"u8.ToArray(), TimeToLive: 1);
    private static readonly PeerEntryState State = new(Version: 7) { RefreshIn = 1, StaleIfError = 5 };
    private static readonly PeerItem Purged = Item with { State = State with { Load = new(2, 0, 0, true, true) } };

    [Fact]
    public void A_loaded_entry_keeps_its_value_and_its_times()
    {
        var lease = new LoadLeaseWrite(1, Reload: new ReloadPolicy(2, 3, IsExpired: true));
        ReloadPolicy newer = lease.Reload with { OriginStamp = 4, StaleWhileRevalidate = 5 };

        Downgrade(PeerOperation.Replicate, Item with { State = State with { Load = new(2, 3, 4, true, false) } })
            .ShouldBe(Item with { State = State });
        Downgrade(PeerOperation.SetWithLoadLease, Item with { Detail = lease with { Reload = newer } })
            .ShouldBe(Item with { Detail = lease });
    }

    [Fact]
    public void A_soft_purge_deletes_at_an_owner_and_at_a_replica()
    {
        Downgrade(PeerOperation.Delete, new PeerItem(Item.Key) { Detail = SoftPurge.Instance }).Detail.ShouldBeNull();
        Downgrade(PeerOperation.Replicate, Purged).State.ShouldBe(new PeerEntryState(7) { IsRemoved = true });
    }

    [Fact]
    public void A_result_has_no_ETag_and_only_a_status_that_protocol_3_knows()
    {
        PeerResult[] results = [.. Enum.GetValues<CacheStatusKind>().Select(kind =>
            new PeerResult(PeerStatus.Found) { CacheStatus = new(kind), ETagVersion = 1 })];
        bool[] wasStale = [.. results.Select(result => result.CacheStatus.IsStale)];

        PreviousProtocol.Downgrade(results);

        results.ShouldAllBe(result => result.CacheStatus.Kind <= CacheStatusKind.Private && result.ETagVersion == 0);
        results.Select(result => result.CacheStatus.IsStale).ShouldBe(wasStale);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 0)]
    public void Only_a_connection_of_the_current_protocol_carries_a_purged_value(bool isCurrent, int values) =>
        ConnectedPair.Run(async pair =>
        {
            pair.Client.Multiplexer.IsCurrentProtocol.ShouldBeTrue();
            pair.Server.Multiplexer.IsCurrentProtocol.ShouldBeTrue();
            pair.Client.Multiplexer.IsCurrentProtocol = isCurrent;

            await ConnectedPair.EndAsync(pair.SendAsync(new(PeerOperation.Replicate, "g", Header, [Purged])));

            pair.Written.Count.ShouldBe(values);
        });

    [Fact]
    public void A_repeated_load_loses_its_ticket()
    {
        var options = new PeerReadOptions(Start: 5) { IsPrivate = true };
        var item = new PeerItem(Item.Key) { ReadOptions = options with { LoadTicket = 7 }, IsRepeated = true };

        var request = new PeerRequest(PeerOperation.Load, "g", Header, [new(Item.Key), item]);

        PreviousProtocol.Downgrade(request).Items[1].ReadOptions.ShouldBe(options);
    }

    [Fact]
    public void A_request_before_the_handshake_keeps_its_new_fields_and_its_place() => ConnectedPair.Run(
        async pair =>
        {
            pair.Client.Version.ShouldBe(0);
            var later = new PeerItem(Item.Key, "later"u8.ToArray());

            await ConnectedPair.EndAsync(Task.WhenAll(
                pair.SendAsync(new(PeerOperation.Replicate, "g", Header, [Purged])),
                pair.SendAsync(new(PeerOperation.Set, "g", Header, [later]))));

            pair.Written.ShouldBe([Item.Value.ToArray(), later.Value.ToArray()]);
        },
        awaitsHandshake: false);

    [Fact]
    public void A_request_that_awaits_a_failing_handshake_was_never_sent() => ConnectedPair.Run(
        async pair =>
        {
            Task sending = pair.SendAsync(new(PeerOperation.Replicate, "g", Header, [Purged]));

            pair.Client.Close(PeerFailure.Unreachable, "it has ended");

            (await ConnectedPair.FailAsync(sending)).WasNeverSent.ShouldBeTrue();
        },
        awaitsHandshake: false);

    private static PeerItem Downgrade(PeerOperation operation, PeerItem item) =>
        PreviousProtocol.Downgrade(new PeerRequest(operation, "g", Header, [item])).Items[0];
}
