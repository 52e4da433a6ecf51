using System.Net;
using Pinyon.Server.Access;

namespace Pinyon.Server.Tests.Access;

/// <summary>Tests the classification of addresses. The tests open no connection.</summary>
public sealed class PublicClientDetectorTests
{
    private static readonly IPAddress Server = IPAddress.Parse("198.51.100.1");

    [Theory]
    [InlineData("127.0.0.0 127.255.255.255 10.0.0.0 10.255.255.255 172.16.0.0 172.31.255.255", false)]
    [InlineData("192.168.0.0 192.168.255.255 100.64.0.0 100.127.255.255 169.254.0.0 169.254.255.255", false)]
    [InlineData("126.255.255.255 128.0.0.0 9.255.255.255 11.0.0.0 172.15.255.255 172.32.0.0", true)]
    [InlineData("192.167.255.255 192.169.0.0 100.63.255.255 100.128.0.0 169.253.255.255 169.255.0.0", true)]
    [InlineData("198.51.100.2 203.0.113.2", true)]
    public void An_IPv4_address_is_classified_like_its_IPv6_form(string addresses, bool isPublic)
    {
        foreach (IPAddress address in addresses.Split(' ').Select(IPAddress.Parse))
        {
            PublicClientDetector.IsPublic(address, Server).ShouldBe(isPublic, $"{address}");
            PublicClientDetector.IsPublic(address.MapToIPv6(), Server.MapToIPv6()).ShouldBe(isPublic, $"{address}");
        }
    }

    [Theory]
    [InlineData("::1", false)]
    [InlineData("fe80::1%2", false)]
    [InlineData("fc00::1", false)]
    [InlineData("fdff::1", false)]
    [InlineData("2001:db8::1", true)]
    [InlineData("2001:db8::10.0.0.1", true)]
    [InlineData("64:ff9b::10.0.0.1", true)]
    public void An_IPv6_address_is_public_unless_it_is_local(string address, bool isPublic) =>
        PublicClientDetector.IsPublic(IPAddress.Parse(address), Server).ShouldBe(isPublic);

    [Fact]
    public void The_own_machine_and_a_client_without_an_address_are_not_public()
    {
        PublicClientDetector.IsPublic(Server, Server).ShouldBeFalse();
        PublicClientDetector.IsPublic(client: null, server: null).ShouldBeFalse();
    }
}
