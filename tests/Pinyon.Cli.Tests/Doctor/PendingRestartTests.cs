using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Doctor;

[Trait("Tier", "integration")]
public sealed class PendingRestartTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => File.Delete(_file);

    [Fact]
    public async Task The_doctor_names_a_change_of_configuration_that_needs_a_restart()
    {
        await File.WriteAllTextAsync(_file, "{}", Cancellation);
        await using var node = ServerNode.WithFreePorts("a");
        await node.StartAsync("--memory", "64MB", "--config", _file);
        await File.WriteAllTextAsync(_file, """{"DrainTimeout": "9s"}""", Cancellation);
        await node.Process.LineAsync("need a restart", Cancellation);

        CliResult result = await new TestCli($"127.0.0.1:{node.HttpPort}") { Width = 200 }.RunAsync("doctor");

        result.Output.ShouldContain("need a restart: --drain-timeout");
        result.Output.ShouldContain("Restart the affected members");
    }
}
