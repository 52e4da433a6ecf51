namespace Pinyon.Server.Tests.Configuration;

public sealed class ConfigurationPageTests
{
    [Fact]
    public void The_committed_configuration_page_matches_the_settings_table() =>
        GeneratedPage.ShouldBeCurrent("reference/configuration.md", ConfigurationPage.Write);
}
