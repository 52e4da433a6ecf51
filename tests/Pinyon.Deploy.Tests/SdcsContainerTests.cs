using Pinyon.Cluster.Tests;

namespace Pinyon.Deploy.Tests;

/// <summary>Runs the Docker commands of docs/reference/compatibility/sdcs.md unchanged.</summary>
[Collection(Engine.InTurn)]
public sealed class SdcsContainerTests(Engine engine)
{
    private static string Page => File.ReadAllText(Path.Combine(Shell.Root, "docs/reference/compatibility/sdcs.md"));

    [Fact]
    public async Task One_container_serves_the_SDCS_API()
    {
        ShownCommand[] commands = ShownCommand.In(Page.Split("\n## One container\n")[1]);
        commands.ShouldNotBeEmpty();
        Shell shell = await engine.EnterAsync("docker", "curl");
        try
        {
            string output = await shell.RunAsync(string.Join('\n', commands.Select(command => command.Line)));

            foreach (ShownCommand command in commands) command.ShouldHavePrinted(output);
        }
        finally
        {
            await shell.RunAsync("podman rm --force --ignore --time 0 sdcs");
        }
    }
}
