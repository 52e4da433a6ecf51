namespace Pinyon.Server.Tests.Configuration;

/// <summary>Checks input that could be misread or ignored without an error, and errors that span sources.</summary>
public sealed class SettingSourcesTests
{
    [Fact]
    public void A_boolean_flag_with_an_empty_value_is_an_error() =>
        new TestMachine().ErrorsOf("--insecure-peers=")
            .ShouldBe(["--insecure-peers needs a value: --insecure-peers on|off."]);

    [Theory]
    [InlineData("""{"Pinyon:Groups:users:MaxEntries": 7}""")]
    [InlineData("""{"Pinyon": {"Groups:users": {"MaxEntries": 7}}}""")]
    [InlineData("""{"Pinyon": {"Groups:users:MaxEntries": 7, "Groups": {"users": {"TimeToLive": "1s"}}}}""")]
    public void A_JSON_key_with_colons_is_read_as_a_nested_path(string json)
    {
        using TestMachine machine = new TestMachine().WithFile("appsettings.json", json);

        machine.OptionsOf().Groups.ShouldHaveSingleItem().Options.MaxEntries.ShouldBe(7);
    }

    [Fact]
    public void The_error_for_a_key_with_colons_omits_the_Pinyon_section_prefix()
    {
        using TestMachine machine = new TestMachine().WithFile("appsettings.json", """{"Pinyon:MaxBody": "1B"}""");

        machine.ErrorsOf().ShouldBe(["--max-body (MaxBody in appsettings.json) must be from 1KB to 64MB, not 1B."]);
    }

    [Fact]
    public void A_variable_that_spells_a_group_name_in_another_case_is_an_error()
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
    public void Combining_a_group_variable_with_the_group_list_variable_is_an_error()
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
    public void A_peer_certificate_section_with_only_empty_values_counts_as_unset()
    {
        using TestMachine machine = new TestMachine()
            .WithFile("c.json", """{"PeerCertificate": {"Certificate": "", "Key": "", "CaCertificate": null}}""");

        machine.OptionsOf("--config", "c.json").Node.PeerCertificate.ShouldBeNull();
    }

    [Fact]
    public void An_error_in_a_lower_priority_source_causes_no_follow_up_error()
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
    public void The_error_for_an_invalid_URL_does_not_reveal_its_credentials(string flag, string url) =>
        new TestMachine().ErrorsOf(flag, url).ShouldHaveSingleItem().ShouldNotContain("secret");

    [Fact]
    public void A_config_file_that_is_not_UTF8_is_an_error()
    {
        using TestMachine machine = new TestMachine().WithFile("c.json", "");
        File.WriteAllBytes(Path.Combine(machine.Directory, "c.json"), [.. "{\"ClusterName\": \""u8, 0xE9, .. "\"}"u8]);

        machine.ErrorsOf("--config", "c.json").ShouldBe(["--config names c.json, which is not UTF-8."]);
    }
}
