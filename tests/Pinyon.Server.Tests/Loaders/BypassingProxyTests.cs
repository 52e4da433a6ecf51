using System.Net;

namespace Pinyon.Server.Tests.Loaders;

public sealed class BypassingProxyTests
{
    [Theory]
    [InlineData("*", "http://api.example/", true)]
    [InlineData("a.test, corp.test", "http://corp.test/", true)]
    [InlineData("corp.test", "https://api.eu.CORP.test:8443/", true)]
    [InlineData("*.corp.test .b.test", "http://api.corp.test/", true)]
    [InlineData("10.0.0.0/8", "http://10.1.2.3/", true)]
    [InlineData("fd00::/8", "http://[fd00::7]/", true)]
    [InlineData(null, "http://localhost/", true)]
    [InlineData("corp.test", "http://mycorp.test/", false)]
    [InlineData("corp.test", "http://corp.test.example/", false)]
    [InlineData("2.3,10.0.0.0/16", "http://10.1.2.3/", false)]
    [InlineData(",", "http://api.example/", false)]
    public void The_list_of_no_proxy_has_domains_networks_or_a_wildcard(string? list, string url, bool isDirect)
    {
        var proxy = BypassingProxy.Create(new WebProxy("http://127.0.0.1:9"), list);

        (proxy.IsBypassed(new Uri(url)), proxy.GetProxy(new Uri(url)) is null).ShouldBe((isDirect, isDirect));
    }
}
