using Pinyon.Messages;
using Pinyon.Peering.Tests.Transfers;

namespace Pinyon.Peering.Tests.Protocol;

/// <summary>Tests the requests that are made before the handshake has ended.</summary>
public sealed class EarlyRequestTests
{
    private static readonly PeerHeader Header = new(RingChecksum: 1, Clock: 2, IsRedirected: false, NotAfter: 3);
    private static readonly PeerItem Item = new(new CacheKey("pine"), "nut"u8.ToArray(), TimeToLive: 1);

    private static readonly PeerItem Purged =
        Item with { State = new(Version: 7) { RefreshIn = 1, StaleIfError = 5, Load = new(2, 0, 0, true, true) } };

    [Fact]
    public void A_request_before_the_handshake_keeps_its_value_and_its_place() => ConnectedPair.Run(
        async pair =>
        {
            pair.Client.Version.ShouldBe(0);
            var later = new PeerItem(Item.Key, "later"u8.ToArray());

            await ConnectedPair.EndAsync(Task.WhenAll(
                pair.SendAsync(new(PeerOperation.Replicate, "g", Header, [Purged])),
                pair.SendAsync(new(PeerOperation.Set, "g", Header, [later]))));

            pair.Written.ShouldBe([Item.Value.ToArray(), later.Value.ToArray()]);
            pair.Client.Multiplexer.IsCurrentProtocol.ShouldBeTrue();
            pair.Server.Multiplexer.IsCurrentProtocol.ShouldBeTrue();
        },
        awaitsHandshake: false);
}
