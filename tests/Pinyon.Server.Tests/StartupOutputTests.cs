using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests;

/// <summary>What a real server process prints before it has a logger.</summary>
[Trait("Tier", "integration")]
public sealed class StartupOutputTests
{
    [Fact]
    public async Task A_startup_error_escapes_the_control_characters_of_a_setting()
    {
        await using RunningProcess server = ServerNode.Run("--memory", "1\e[2J\u202eMB");

        (await server.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(ExitCodes.BadConfiguration);

        server.Output.ShouldContain(@"1\x1b[2J\xe2\x80\xaeMB", Case.Sensitive);
    }
}
