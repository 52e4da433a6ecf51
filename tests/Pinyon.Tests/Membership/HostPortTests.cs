namespace Pinyon.Tests.Membership;

public sealed class HostPortTests
{
    [Theory]
    [InlineData("127.0.0.1:7946", "127.0.0.1", 7946)]
    [InlineData("node1.example:1", "node1.example", 1)]
    [InlineData("[::1]:65535", "::1", 65535)]
    public void A_valid_host_and_port_round_trip_through_TryParse_and_ToString(string text, string host, int port)
    {
        HostPort.TryParse(text, out HostPort parsed).ShouldBeTrue();

        parsed.ShouldBe(new HostPort(host, port));
        parsed.ToString().ShouldBe(text);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("7946")]
    [InlineData(":7946")]
    [InlineData("host:")]
    [InlineData("host:0")]
    [InlineData("host:65536")]
    [InlineData("host:+1")]
    [InlineData("a b:1")]
    [InlineData("::1:7946")]
    [InlineData("[host]:7946")]
    public void TryParse_rejects_text_that_is_not_a_host_and_port(string? text) =>
        HostPort.TryParse(text, out _).ShouldBeFalse();

    [Fact]
    public void TryParse_rejects_a_host_name_longer_than_DNS_allows() =>
        HostPort.TryParse($"{string.Concat(Enumerable.Repeat("a.", 128))}test:1", out _).ShouldBeFalse();
}
