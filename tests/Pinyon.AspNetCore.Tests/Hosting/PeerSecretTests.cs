using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests a secret in the configuration, which <c>AddPinyon</c> finds in a plain service collection.</summary>
public sealed class PeerSecretTests
{
    private const string Old = "00112233445566778899aabbccddeeff";
    private const string New = "ffeeddccbbaa99887766554433221100";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData(Old, Old, true)]
    [InlineData($"{Old},{New}", $"{New}, {Old}", true)]
    [InlineData(Old, New, false)]
    public async Task Members_reach_each_other_only_if_they_share_a_secret(string first, string second, bool isReached)
    {
        string members = $"Members=a=127.0.0.1:{Ports.Next()},b=127.0.0.1:{Ports.Next()}";
        await using PinyonHost a = await StartAsync("Name=a", members, $"PeerSecret={first}");
        await using PinyonHost b = await StartAsync("Name=b", members, $"PeerSecret={second}");

        (await b.Node.PingAsync("a", Token)).ShouldBe(isReached);
    }

    [Theory]
    [InlineData("hexadecimal digits", $"PeerSecret={Old}x")]
    [InlineData("3 secrets", $"PeerSecret={Old},{Old},{Old}")]
    [InlineData("single value", $"PeerSecret:0={Old}")]
    [InlineData("use one", $"PeerSecret={Old}", "PeerSecretFile=pinyon.secret")]
    [InlineData("did you mean PeerSecret?", $"PeerSecrt={Old}")]
    public async Task The_error_for_an_invalid_secret_does_not_reveal_the_secret(
        string expected, params string[] settings)
    {
        var error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => StartAsync(settings));

        error.Failures.ShouldHaveSingleItem().ShouldContain(expected);
        error.ToString().ShouldNotContain(Old[..8]);
    }

    private static Task<PinyonHost> StartAsync(params string[] settings)
    {
        IConfiguration configuration =
            new ConfigurationBuilder().AddCommandLine([.. settings.Select(setting => $"Pinyon:{setting}")]).Build();
        return PinyonHost.StartAsync(pinyon => pinyon.Services.AddSingleton(configuration), Token);
    }
}
