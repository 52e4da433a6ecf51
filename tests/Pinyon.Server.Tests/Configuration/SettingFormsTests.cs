using Pinyon.Server.Access;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Tests that a setting has the same effect in every source and form.</summary>
public sealed class SettingFormsTests : IDisposable
{
    private readonly TestMachine _machine =
        new TestMachine().WithFile("tokens.txt", GeneratedToken.Generate("app:read").Value.Line);

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData("--generate-secret", "PINYON__GENERATE_SECRET")]
    [InlineData("--insecure-peers", "PINYON__INSECURE_PEERS")]
    public void A_switch_that_is_off_does_not_open_the_peer_port_beside_tokens(string flag, string variable)
    {
        string[] tokens = ["--tokens", "tokens.txt"];
        _machine.OptionsOf([.. tokens, flag, "off"]).Node.PeerEndpoint.ShouldBeNull();

        _machine.WithVariable(variable, "off");

        _machine.OptionsOf(tokens).Node.PeerEndpoint.ShouldBeNull();
        _machine.OptionsOf(tokens).Warnings.ShouldBeEmpty();
        _machine.ErrorsOf([.. tokens, "--peer-listen", "7000"]).ShouldHaveSingleItem().ShouldContain("peer port");
        _machine.Read([.. tokens, "--local-cluster", "3"]).LocalCluster!.NeedsSecret.ShouldBeTrue();
    }

    [Theory]
    [InlineData("Pinyon:Tokens")]
    [InlineData("PINYON:TOKENS")]
    public void A_variable_with_a_colon_applies(string variable)
    {
        _machine.WithVariable(variable, "missing.txt").ErrorsOf().ShouldHaveSingleItem().ShouldContain(variable);
        _machine.WithVariable(variable, "").ErrorsOf().ShouldHaveSingleItem().ShouldContain("is empty");
        _machine.WithVariable(variable, "tokens.txt").WithVariable("Pinyon:Groups:default__ReplicaCount", "1");

        ServerOptions options = _machine.OptionsOf();

        options.Node.PeerEndpoint.ShouldBeNull();
        options.Node.Groups.ShouldHaveSingleItem().ReplicaCount.ShouldBe(1);
    }

    [Theory]
    [InlineData("Default", "default")]
    [InlineData("DB_3", "db3")]
    [InlineData("Scores", "scores")]
    public void A_misspelled_built_in_group_is_refused_in_every_source(string wrong, string right)
    {
        _machine.WithFile("a.json", $$"""{"Groups": {"{{wrong}}": {"ReplicaCount": 1} } }""");
        _machine.WithFile("b.json", $$"""{"Groups": ["{{wrong}};replicas=1"]}""");

        ShouldRefuse("--config", "a.json");
        ShouldRefuse("--config", "b.json");
        ShouldRefuse("--groups", $"{wrong};replicas=1");
        _machine.WithVariable("PINYON__GROUPS", $"{wrong};replicas=1");
        ShouldRefuse();

        void ShouldRefuse(params string[] flags) => _machine.ErrorsOf(["--demo", .. flags]).ShouldHaveSingleItem()
            .ShouldEndWith($"must spell the group '{right}', not '{wrong}'.");
    }

    [Fact]
    public void A_file_must_spell_a_group_as_the_file_that_it_overrides()
    {
        _machine.WithFile("appsettings.json", """{"Pinyon": {"Groups": {"user-data": {}}}}""");
        _machine.WithFile("a.json", """{"Groups": {"UserData": {"ReplicaCount": 1}}}""");

        _machine.ErrorsOf("--config", "a.json").ShouldHaveSingleItem().ShouldContain("'user-data', not 'UserData'");
        _machine.ErrorsOf("--config", "a.json", "--groups", "User_Data").ShouldBeEmpty();
    }
}
