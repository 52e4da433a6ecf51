using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Checks that the table of node settings agrees with the options class and the server's flags.</summary>
public sealed class NodeSettingsTests
{
    [Fact]
    public void Every_public_option_has_one_row_unless_it_is_a_section_or_code()
    {
        string[] withoutRow =
            [nameof(PinyonOptions.Groups), nameof(PinyonOptions.PeerCertificate), nameof(PinyonOptions.Membership)];

        NodeSettings.Common.Concat(NodeSettings.ForApplications).Select(setting => setting.Key).Concat(withoutRow)
            .ShouldBe(typeof(PinyonOptions).GetProperties().Select(property => property.Name), ignoreOrder: true);
    }

    [Fact]
    public void The_server_has_a_flag_for_each_common_setting_and_none_for_those_of_applications()
    {
        string[] flagKeys = [.. Settings.All.Select(flag => flag.Key)];

        NodeSettings.Common.Select(setting => setting.Key).ShouldBeSubsetOf(flagKeys);
        NodeSettings.ForApplications.ShouldNotContain(setting => flagKeys.Contains(setting.Key));
    }
}
