namespace Pinyon.Server.Tests.Configuration;

public sealed class ConfigurationPageTests
{
    [Fact]
    public void ConfigurationPage_Committed_IsWhatTheTableSays() =>
        GeneratedPage.ShouldBeCurrent("reference/configuration.md", _ => ConfigurationPage.Write());
}
