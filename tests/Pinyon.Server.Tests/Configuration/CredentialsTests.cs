using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Tests that configuration errors never quote credentials, whichever setting they were given in.</summary>
public sealed class CredentialsTests
{
    private const string Secret = "5ec2e7";
    private const string Key = $"{Secret}0123456789abcdef0123456789abcdef";

    public static TheoryData<string> Values =>
    [
        $"http://jay:{Secret}@127.0.0.1:2379",
        $"http://{Secret}@127.0.0.1:2379",
        $"http://jay:{Secret}/x@127.0.0.1:2379",
        $"http://jay:{Secret},{Secret};{Secret}@127.0.0.1:2379",
        $"http://127.0.0.1:1,https://jay:{Secret}@127.0.0.1:2",
        $"http://127.0.0.1:2379?token={Secret}",
        $"http://127.0.0.1:2379/?{Secret}",
        $"ftp://127.0.0.1/{Secret}",
        $"users=http://jay:x,{Secret}/@127.0.0.1/{{key}}",
        $"users=http://127.0.0.1/?token={Secret}",
        $"http://127.0.0.1/{{key}}?token={Secret}",
    ];

    [Theory]
    [MemberData(nameof(Values))]
    public void Errors_OfAUrlInAnyFlag_HaveNoCredentials(string value)
    {
        IEnumerable<string[]> commands = Settings.All.Select(setting => setting.Flag)
            .Select(flag => new[] { flag, value })
            .Concat([[value], ["--new-token", value]]);

        commands.SelectMany(command => new TestMachine().Read(command).Errors)
            .Where(error => error.Contains(Secret)).ShouldBeEmpty();
    }

    [Theory]
    [InlineData("--etcd", $"http://jay:{Secret}@127.0.0.1:2379")]
    [InlineData("--etcd", $"jay:{Secret}@127.0.0.1:2379")]
    [InlineData("--etcd", $"http://127.0.0.1:2379/{Secret}")]
    [InlineData("--join", $"{Secret}@127.0.0.1:1")]
    [InlineData("--static", $"host7=jay:{Secret}@127.0.0.1:1")]
    [InlineData("--groups", $"http://127.0.0.1/{Secret}/{{key}}")]
    [InlineData("--peer-secret-file", Key)]
    [InlineData("--tokens", Key)]
    [InlineData("--demo", Key)]
    [InlineData("--etcd-key", $"-----BEGIN PRIVATE KEY-----\n{Secret}\n-----END PRIVATE KEY-----")]
    public void Flag_WithCredentialsThatItCannotUse_IsRefusedWithoutThem(string flag, string value) =>
        new TestMachine().ErrorsOf($"{flag}={value}").ShouldHaveSingleItem().ShouldNotContain(Secret);

    [Fact]
    public void CollectorHeaders_ThatAreMalformed_AreRefusedWithoutTheirValue() =>
        new TestMachine().WithVariable("OTEL_EXPORTER_OTLP_HEADERS", $"Bearer {Secret}")
            .ErrorsOf("--otlp", "http://127.0.0.1:4318").ShouldHaveSingleItem().ShouldNotContain(Secret);

    [Fact]
    public void Errors_OfAnApplication_HaveNoCredentials()
    {
        const string Url = $"http://jay:{Secret}@127.0.0.1:2379";
        var services = new ServiceCollection();
        services.AddPinyon(options => options.PeerSecretFile = Key)
            .UseEtcd(Url).UseGossip(Url).UseDns(Url).UseStatic(Url, $"a={Url}", $"b=jay:{Secret}@h:1");
        using ServiceProvider provider = services.BuildServiceProvider();

        var error = Should.Throw<OptionsValidationException>(
            () => provider.GetRequiredService<IOptions<PinyonOptions>>().Value);

        error.Message.ShouldContain("no user, password");
        error.Message.ShouldNotContain(Secret);
        Should.Throw<ArgumentException>(() => new Member("a", Url)).Message.ShouldNotContain(Secret);
    }
}
