using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests;

public sealed class LoaderCheckerTests
{
    [Fact]
    public async Task The_check_fails_and_names_each_origin_that_hangs_or_is_unreachable()
    {
        await using var silent = new Origin();
        using TestMachine scene = new TestMachine().WithFile("a", "abc");
        ServerOptions options = scene.OptionsOf(
            "--groups",
            $"slow={silent.Address}{{key}};load-timeout=100ms,gone=http://127.0.0.1:{Ports.Next()}/{{key}},"
                + $"files=file:{scene.Directory};check-key=a");
        await using var output = new StringWriter();

        int code = await LoaderChecker.RunCheckCommandAsync(options, output, TimeProvider.System);

        code.ShouldBe(ExitCodes.LoaderFailed);
        string[] lines = output.ToString().Split(Environment.NewLine);
        lines[1].ShouldBe("FAILED  slow: No response within 100ms (load-timeout).");
        lines[2].ShouldStartWith("FAILED  gone: The request to the origin failed: ");
        lines[3].ShouldBe("ok      files: The key 'a' has 3 bytes.");
    }
}
