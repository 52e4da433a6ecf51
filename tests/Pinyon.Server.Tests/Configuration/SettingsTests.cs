using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

public sealed class SettingsTests
{
    public static TheoryData<string> Flags => [.. Settings.All.Select(setting => setting.Flag)];

    [Theory]
    [InlineData("--memory", "PINYON__MEMORY_BYTES", "MemoryBytes")]
    [InlineData("--etcd-key", "PINYON__ETCD__KEY_FILE", "Etcd:KeyFile")]
    [InlineData("--max-connections", "PINYON__MAX_CONNECTIONS", "MaxConnections")]
    public void A_flag_has_the_expected_environment_variable_and_file_key(
        string flag, string environmentName, string fileKey)
    {
        Setting setting = Settings.All.Single(setting => string.Equals(setting.Flag, flag, StringComparison.Ordinal));

        setting.Variable.ShouldBe(environmentName);
        setting.Key.ShouldBe(fileKey);
    }

    [Theory]
    [MemberData(nameof(Flags))]
    public void The_variable_and_key_of_a_setting_match_no_other_setting(string flag)
    {
        Setting setting = Settings.All.Single(setting => string.Equals(setting.Flag, flag, StringComparison.Ordinal));
        string variable = setting.Variable["PINYON__".Length..].Replace("__", ":", StringComparison.Ordinal);
        string[] names = [variable, setting.Key, setting.Key.ToLowerInvariant()];

        foreach (string name in names)
        {
            Settings.All.Where(candidate => SettingNode.KeysEqual(candidate.Key, name)).ShouldBe([setting], name);
        }
    }

    [Theory]
    [InlineData("--memory 16777215", "must be 16MB or more, not 16777215")]
    [InlineData("--max-connections 0", "must be from 1 to 1000000, not 0")]
    [InlineData("--max-connections 1000001", "must be from 1 to 1000000, not 1000001")]
    [InlineData("--max-body 1023B", "must be from 1KB to 64MB, not 1023B")]
    [InlineData("--max-body 2GB", "must be from 1KB to 64MB, not 2GB")]
    [InlineData("--max-in-flight 512KB", "must be 1MB or more, not 512KB")]
    [InlineData("--request-timeout 9ms", "must be from 10ms to 30s, not 9ms")]
    [InlineData("--drain-timeout 2h", "must be from 0s to 1h, not 2h")]
    public void A_value_outside_the_allowed_range_is_an_error(string given, string problem)
    {
        string[] words = given.Split(' ');

        new TestMachine().ErrorsOf(words).ShouldBe([$"{words[0]} {problem}."]);
    }

    [Theory]
    [InlineData("--memory 16MB")]
    [InlineData("--max-connections 1")]
    [InlineData("--max-connections 1000000")]
    [InlineData("--max-body 1KB")]
    [InlineData("--max-body 64MB")]
    [InlineData("--request-timeout 10ms")]
    [InlineData("--drain-timeout 0s")]
    [InlineData("--memory 4GB")]
    [InlineData("--memory 4GB --max-in-flight 128MB")]
    [InlineData("--memory 3GB --max-in-flight 1GB")]
    public void A_value_at_either_end_of_the_allowed_range_is_accepted(string given) =>
        new TestMachine().ErrorsOf(given.Split(' ')).ShouldBeEmpty();
}
