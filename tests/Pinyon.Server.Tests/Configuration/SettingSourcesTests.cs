namespace Pinyon.Server.Tests.Configuration;

/// <summary>Checks input that could be misread or ignored without an error, and errors that span sources.</summary>
public sealed class SettingSourcesTests
{
    [Fact]
    public void Switch_WithAnEmptyValue_IsNotTurnedOn() =>
        new TestMachine().ErrorsOf("--insecure-peers=")
            .ShouldBe(["--insecure-peers needs a value: --insecure-peers on|off."]);

    [Theory]
    [InlineData("""{"Pinyon:Groups:users:MaxEntries": 7}""")]
    [InlineData("""{"Pinyon": {"Groups:users": {"MaxEntries": 7}}}""")]
    [InlineData("""{"Pinyon": {"Groups:users:MaxEntries": 7, "Groups": {"users": {"TimeToLive": "1s"}}}}""")]
    public void KeyWithColons_InAFile_IsAPath(string json)
    {
        using TestMachine machine = new TestMachine().WithFile("appsettings.json", json);

        machine.OptionsOf().Groups.ShouldHaveSingleItem().Options.MaxEntries.ShouldBe(7);
    }

    [Fact]
    public void KeyWithColons_ThatIsInvalid_IsNamedWithoutItsSection()
    {
        using TestMachine machine = new TestMachine().WithFile("appsettings.json", """{"Pinyon:MaxBody": "1B"}""");

        machine.ErrorsOf().ShouldBe(["--max-body (MaxBody in appsettings.json) must be from 1KB to 64MB, not 1B."]);
    }

    [Fact]
    public void GroupVariable_InAnotherCaseThanTheGroup_IsReported()
    {
        using TestMachine machine = new TestMachine()
            .WithFile("appsettings.json", """{"Pinyon": {"Groups": {"users": {}}}}""")
            .WithVariable("PINYON__GROUPS__USERS__TIME_TO_LIVE", "5s");

        machine.ErrorsOf().ShouldBe(
        [
            "The environment variable PINYON__GROUPS__USERS__TIME_TO_LIVE must spell the group 'users', not 'USERS'.",
        ]);
        machine.OptionsOf("--groups", "a,A").Groups.Count.ShouldBe(2);
    }

    [Fact]
    public void GroupVariable_BesideAGroupListVariable_NamesBoth()
    {
        using TestMachine machine = new TestMachine()
            .WithVariable("PINYON__GROUPS", "users")
            .WithVariable("PINYON__GROUPS__users__TIME_TO_LIVE", "5s");

        machine.ErrorsOf().ShouldBe(
        [
            "The environment variable PINYON__GROUPS__users__TIME_TO_LIVE cannot be combined with --groups "
            + "(environment variable PINYON__GROUPS); use either a single value or nested keys.",
        ]);
    }

    [Fact]
    public void PeerCertificate_WithOnlyEmptyValues_IsNotSet()
    {
        using TestMachine machine = new TestMachine()
            .WithFile("c.json", """{"PeerCertificate": {"Certificate": "", "Key": "", "CaCertificate": null}}""");

        machine.OptionsOf("--config", "c.json").Node.PeerCertificate.ShouldBeNull();
    }

    [Fact]
    public void Section_WithAnErrorInALowerSource_CausesNoFollowUpError()
    {
        using TestMachine machine =
            new TestMachine().WithFile("a", "").WithVariable("PINYON__PEER_CERTIFICATE__KEY", "none");

        machine.ErrorsOf("--peer-cert", "a", "--peer-ca", "a").ShouldHaveSingleItem()
            .ShouldEndWith("none, which does not exist.");
    }

    [Theory]
    [InlineData("--otlp", "https://jay:secret@collector")]
    [InlineData("--otlp", "https://collector?api-key=secret")]
    [InlineData("--etcd", "grpc://jay:secret@etcd")]
    public void InvalidUrl_WithCredentials_IsNotRepeated(string flag, string url) =>
        new TestMachine().ErrorsOf(flag, url).ShouldHaveSingleItem().ShouldNotContain("secret");

    [Fact]
    public void File_ThatIsNotUtf8_IsReported()
    {
        using TestMachine machine = new TestMachine().WithFile("c.json", "");
        File.WriteAllBytes(Path.Combine(machine.Directory, "c.json"), [.. "{\"ClusterName\": \""u8, 0xE9, .. "\"}"u8]);

        machine.ErrorsOf("--config", "c.json").ShouldBe(["--config names c.json, which is not UTF-8."]);
    }
}
