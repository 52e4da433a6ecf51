using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;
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
    [Trait("Tier", "integration")]
    public void No_flag_error_reveals_the_credentials_in_a_URL(string value)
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
    public void A_flag_with_unsupported_credentials_is_refused_without_revealing_them(string flag, string value) =>
        new TestMachine().ErrorsOf($"{flag}={value}").ShouldHaveSingleItem().ShouldNotContain(Secret);

    [Theory]
    [InlineData($"--peer-secrte={Secret}")]
    [InlineData("--peer-secrte", Secret)]
    [InlineData("--peer-secrte", $"--{Secret}")]
    [InlineData("--peer-secrte", "my", Secret)]
    [InlineData("--peer-secrte=", Secret)]
    [InlineData($"--peer-secrte {Secret}")]
    [InlineData($"--peer-secrte:{Secret}")]
    [InlineData($"--{Key}")]
    [InlineData($"-p{Secret}")]
    [InlineData($"peer-secret:{Secret}")]
    public void The_error_for_an_unknown_flag_does_not_reveal_its_value(params string[] arguments) =>
        ShouldHaveNoCredentials(new TestMachine().ErrorsOf(arguments));

    [Theory]
    [InlineData($"a;conection=Host=db;Passwd=x;{Secret}")]
    [InlineData($"a;conection=Host=db;Passwd=x;{Secret}=y")]
    [InlineData($"a;passwd=x,{Secret};y=z")]
    [InlineData($"a;passwd:{Secret}")]
    [InlineData($"a;passwd {Secret}")]
    [InlineData($"a=http://127.0.0.1/{{key}}?token=x;{Secret}")]
    [InlineData($"a=http://127.0.0.1/{{key}}?token=x,{Secret}")]
    [InlineData($"db:6379,password={Secret}")]
    [InlineData($"jay:{Secret}@db")]
    [InlineData($"jay:{Secret}@db;ttl=x")]
    [InlineData($$$"""{"redis://jay:{{{Secret}}}@db": {}}""")]
    [InlineData($$$"""{"Host=db;Password={{{Secret}}}": {"ttl": "x"}}""")]
    [InlineData($$$"""{"a": {"Password {{{Secret}}}": "x"}}""")]
    public void Group_errors_do_not_reveal_misplaced_credentials(string groups)
    {
        ShouldHaveNoCredentials(new TestMachine().ErrorsOf("--groups", groups));
        ShouldHaveNoCredentials(new TestMachine().WithVariable("PINYON__GROUPS", groups).ErrorsOf());
        ShouldHaveNoCredentials(BindInApplication("Groups", groups));
    }

    [Theory]
    [InlineData("PeerSecrte")]
    [InlineData($"PeerSecrte {Secret}")]
    [InlineData($"jay:{Secret}@db")]
    [InlineData($"Groups:jay:{Secret}@db")]
    [InlineData($"Groups:Password={Secret}:TimeToLive")]
    [InlineData($"Groups:a:Password={Secret}")]
    [InlineData($"PeerCertificate:{Key}")]
    public void The_error_for_an_unknown_configuration_key_reveals_no_credentials(string key)
    {
        string variable = $"PINYON__{key.Replace(":", "__")}";

        ShouldHaveNoCredentials(new TestMachine().WithVariable(variable, Secret).ErrorsOf());
        ShouldHaveNoCredentials(
            new TestMachine().WithFile("c.json", $$"""{"{{key}}": "{{Secret}}"}""").ErrorsOf("--config", "c.json"));
        ShouldHaveNoCredentials(BindInApplication(key, Secret));
    }

    [Fact]
    public void The_error_for_malformed_OTLP_headers_does_not_reveal_their_value() =>
        new TestMachine().WithVariable("OTEL_EXPORTER_OTLP_HEADERS", $"Bearer {Secret}")
            .ErrorsOf("--otlp", "http://127.0.0.1:4318").ShouldHaveSingleItem().ShouldNotContain(Secret);

    [Fact]
    public void The_peer_secret_is_accepted_from_the_environment_but_not_as_a_flag()
    {
        string hex = new('7', 64);
        new TestMachine().WithVariable("PINYON__PEER_SECRET", hex)
            .OptionsOf("--peer-listen", "10.0.0.1:7946").Node.PeerSecret.ShouldBe(hex);

        string error = new TestMachine().ErrorsOf("--peer-secret", hex).ShouldHaveSingleItem();

        error.ShouldContain("PINYON__PEER_SECRET");
        error.ShouldNotContain("7777");
    }

    [Fact]
    public void Option_errors_in_an_embedding_application_reveal_no_credentials()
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

    private static List<string> BindInApplication(string key, string value)
    {
        var options = new PinyonOptions();
        PinyonOptionsBinder.Bind(new ConfigurationBuilder().AddInMemoryCollection([new(key, value)]).Build(), options);
        return options.ConfigurationErrors;
    }

    private static void ShouldHaveNoCredentials(IEnumerable<string> errors)
    {
        string text = string.Join('\n', errors);
        text.ShouldNotBeEmpty();
        text.ShouldNotContain(Secret);
    }
}
