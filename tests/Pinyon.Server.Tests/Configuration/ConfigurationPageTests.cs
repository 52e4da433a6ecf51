namespace Pinyon.Server.Tests.Configuration;

public sealed class ConfigurationPageTests
{
    [Fact]
    public void ConfigurationPage_Committed_IsWhatTheTableSays() =>
        GeneratedPage.ShouldBeCurrent("operations/configuration.md", _ => ConfigurationPage.Write());
}
