using Pinyon.TestKit.Processes;

namespace Pinyon.Store.Tests;

/// <summary>Repeats the tests that depend on virtual memory or on vector instructions on emulated platforms.</summary>
[Trait("Tier", "release")]
public sealed class EmulatedPlatformTests
{
    [Theory]
    [InlineData(Emulator.Windows)]
    [InlineData(Emulator.Arm64)]
    public async Task The_low_level_store_tests_pass_on_an_emulated_platform(string platform)
    {
        string[] classes = ["*.Pages.*", "*.Index.*", "*.KeyHashTests", "*.StressTests"];
        await using var tests = RunningProcess.Start("env", [
            "PINYON_TIER=fast", .. Emulator.GetCommand(platform, "Pinyon.Store.Tests.dll"), "-noColor",
            .. classes.SelectMany(name => new[] { "-class", name }),
        ]);
        tests.WaitTimeout = Emulator.WaitTimeout;

        (await tests.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, tests.Output);

        tests.Output.ShouldMatch(@"Total: [1-9]\d+, Errors: 0, Failed: 0");
    }
}
