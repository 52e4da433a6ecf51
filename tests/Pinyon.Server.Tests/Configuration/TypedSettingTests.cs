using Microsoft.Extensions.Logging;
using Pinyon.Server.Api;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Gives the server its settings as people type them, with their usual spellings and mistakes.</summary>
public sealed class TypedSettingTests : IDisposable
{
    private readonly TestMachine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData("7d", 604_800_000)]
    [InlineData("1m30s", 90_000)]
    [InlineData("1h 30m", 5_400_000)]
    [InlineData("1.5s", 1_500)]
    [InlineData(" 3 s\r", 3_000)]
    [InlineData("2147483648ms", 2_147_483_648)]
    public void A_duration_means_the_same_in_a_setting_and_in_a_request(string text, long milliseconds)
    {
        var expected = TimeSpan.FromMilliseconds(milliseconds);

        _machine.OptionsOf("--groups", $"a; ttl = {text}").Groups[0].Options.TimeToLive.ShouldBe(expected);
        ApiArguments.Duration("ttl", text).ShouldBe(expected);
    }

    [Theory]
    [InlineData("--memory", "256Mi", "256MB")]
    [InlineData("--memory", "0.5GB", "512MB")]
    [InlineData("--memory", "256 MB", "256MB")]
    [InlineData("--drain-timeout", "1m30s", "90s")]
    [InlineData("--allow-leave", "yes", "on")]
    [InlineData("--allow-leave", "1", "on")]
    [InlineData("--scripts", "No", "off")]
    [InlineData("--scripts", "0", "off")]
    [InlineData("--log-level", "info", "information")]
    [InlineData("--log-level", "WARN", "warning")]
    [InlineData("--http", ":8081", "0.0.0.0:8081")]
    [InlineData("--http", " 8081\r", "8081")]
    [InlineData("--name", "jay \r", "jay")]
    [InlineData("--max-connections", "\t70 ", "70")]
    [InlineData("--static", "host7 = a:1 ,b=b:2", "host7=a:1,b=b:2")]
    public void Flags_and_variables_and_files_accept_the_same_spellings(string flag, string text, string standard)
    {
        Setting setting = Settings.Get(flag);
        string expected = Describe(_machine.OptionsOf(flag, standard));
        _machine.WithFile("a.json", $"{{\"{setting.Key}\": \"{System.Text.Json.JsonEncodedText.Encode(text)}\"}}");

        Describe(_machine.OptionsOf(flag, text)).ShouldBe(expected);
        Describe(_machine.OptionsOf("--config", "a.json")).ShouldBe(expected);
        Describe(_machine.WithVariable(setting.Variable, text).OptionsOf()).ShouldBe(expected);

        static string Describe(ServerOptions options) => string.Join(' ', [
            options.Node.MemoryBytes, options.DrainTimeout, options.HttpSecurity.AllowsLeave, options.RunsScripts,
            options.LogLevel, options.Http, options.Node.Name, options.MaxConnections, .. options.Node.Members,
        ]);
    }

    [Fact]
    public void The_carriage_return_of_a_script_or_env_file_is_ignored()
    {
        _machine.WithVariable("PINYON__LOG_LEVEL", "\r").WithVariable("IP_ADDRESS", "127.0.0.1\r");

        ServerOptions options = _machine.OptionsOf("--name", "a", "--peer", "a", "--allow-leave\r");

        (options.LogLevel, options.HttpSecurity.AllowsLeave).ShouldBe((LogLevel.Information, true));
        _machine.Read("--local-cluster", "2\r").LocalCluster.ShouldNotBeNull().Count.ShouldBe(2);
    }

    [Fact]
    public void One_underscore_is_refused_before_the_key_and_the_flag_name_of_every_setting()
    {
        foreach (Setting setting in Settings.All)
        {
            string flagName = setting.Flag[2..].Replace('-', '_').ToUpperInvariant();
            foreach (string name in (string[])[setting.Variable[Setting.VariablePrefix.Length..], flagName])
            {
                string error = new TestMachine().WithVariable($"PINYON_{name}", "1").ErrorsOf().ShouldHaveSingleItem();

                error.ShouldContain($"PINYON_{name} ");
                error.ShouldContain(setting.Variable);
            }
        }
    }

    [Theory]
    [InlineData("PINYON_TOKENS", "")]
    [InlineData("pinyon_tokens", "tokens")]
    [InlineData("PINYON_TOKENS_FILE", "tokens")]
    [InlineData("PINYON_TOKENS_PATH", "tokens")]
    [InlineData("PINYON_TOKENS ", "tokens")]
    [InlineData("PINYON_HTTP_CERT_FILE", "http.pem")]
    [InlineData("PINYON_CONFIG_FILE", "cache.json")]
    [InlineData("PINYON_ETCD_ENDPOINTS", "127.0.0.1:2379")]
    [InlineData("PINYON_GROUPS__default__REPLICA_COUNT", "1")]
    public void Other_spellings_with_one_underscore_are_refused(string variable, string value) =>
        _machine.WithVariable(variable, value).ErrorsOf().ShouldHaveSingleItem().ShouldContain("PINYON__");

    [Theory]
    [InlineData("PINYON__TOKENS ")]
    [InlineData(" PINYON__TOKENS")]
    [InlineData("\uFEFFPINYON__TOKENS")]
    public void White_space_and_a_byte_order_mark_around_the_name_of_a_variable_are_ignored(string variable) =>
        _machine.WithFile("tokens", "").WithVariable(variable, "tokens").OptionsOf()
            .HttpSecurity.TokensFile.ShouldBe(Path.Combine(_machine.Directory, "tokens"));

    [Theory]
    [InlineData("0")]
    [InlineData("0s")]
    [InlineData("never")]
    public void The_refusal_of_a_time_to_live_names_the_word_for_no_limit(string text) =>
        _machine.ErrorsOf("--groups", $"a;ttl={text}").ShouldHaveSingleItem().ShouldContain("none");

    [Theory]
    [InlineData("PINYON_NODE", "127.0.0.1:8000")]
    [InlineData("PINYON_GROUP", "users")]
    [InlineData("PINYON_TOKEN", "abc")]
    [InlineData("PINYON_TOKEN_FILE", "app.token")]
    [InlineData("PINYON_CA_FILE", "ca.pem")]
    [InlineData("PINYON_PORT", "tcp://10.0.0.7:8000")]
    [InlineData("PINYON_API_PORT", "tcp://10.0.0.7:8000")]
    [InlineData("PINYON_PORT_8000_TCP_PORT", "8000")]
    [InlineData("PINYON_HTTP_SERVICE_HOST", "10.0.0.7")]
    [InlineData("PINYON__RESP", "")]
    public void Empty_variables_and_those_of_the_command_and_Kubernetes_are_ignored(string variable, string value) =>
        _machine.WithVariable(variable, value).ErrorsOf().ShouldBeEmpty();

    [Theory]
    [InlineData("DEFAULT", "default")]
    [InlineData("Default", "default")]
    [InlineData("SCORES", "scores")]
    [InlineData("DB1", "db1")]
    [InlineData("PRICE_LIST", "price-list")]
    [InlineData("CARTS", "carts")]
    public void A_variable_that_misspells_a_group_is_refused_with_the_right_name(string written, string group)
    {
        _machine.WithFile("appsettings.json", """{"Pinyon": {"Groups": {"price-list": {}}}}""")
            .WithVariable("PINYON__GROUPS__carts__TIME_TO_LIVE", "1m")
            .WithVariable($"PINYON__GROUPS__{written}__REPLICA_COUNT", "1");

        _machine.ErrorsOf("--demo").ShouldHaveSingleItem().ShouldContain($"'{group}', not '{written}'");
    }

    [Fact]
    public void A_variable_sets_an_option_of_the_default_group() =>
        _machine.WithVariable("PINYON__GROUPS__default__REPLICA_COUNT", "1").OptionsOf().Node.Groups
            .ShouldHaveSingleItem().ReplicaCount.ShouldBe(1);

    [Theory]
    [InlineData("PINYON__GROUPS", "\"users,carts\"")]
    [InlineData("PINYON__GROUPS", "'users;ttl=1m'\r")]
    [InlineData("PINYON__GROUPS", "users,\"carts\"")]
    [InlineData("PINYON__CLUSTER_NAME", "\"shop\"")]
    public void The_quotes_of_an_env_file_are_refused_as_such(string variable, string value) =>
        _machine.WithVariable(variable, value).ErrorsOf().ShouldHaveSingleItem().ShouldContain("quotes");
}
