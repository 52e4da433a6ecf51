using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Peering.Port;

namespace Pinyon.Peering.Tests.Port;

public sealed class MemberAddressCacheTests
{
    [Theory]
    [InlineData("0.0.0.0:1")]
    [InlineData("[::]:1")]
    public void An_unresolvable_address_does_not_prevent_resolving_the_others(string address)
    {
        var known = new MemberAddressCache(
            () => [new Member("liar", address), new Member("node1", "127.0.0.1:1")],
            TimeProvider.System,
            new BackgroundTasks(NullLogger.Instance));

        known.Refresh();

        known.Contains(new IPEndPoint(IPAddress.Loopback, 50_000)).ShouldBeTrue();
    }
}
