using Pinyon.Cluster.Tests;

namespace Pinyon.Deploy.Tests;

/// <summary>Runs the Docker commands of docs/designs/sdcs.md, and SDCS's Compose setup.</summary>
[Collection(Engine.InTurn)]
public sealed class SdcsContainerTests(Engine engine)
{
    private static string Page => File.ReadAllText(Path.Combine(Shell.Root, "docs/designs/sdcs.md"));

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

    [Fact]
    public async Task On_the_Docker_engine_an_SDCS_client_sees_no_failure_while_a_container_is_killed()
    {
        Shell shell = await engine.EnterAsync("dockerd", "docker", "docker-compose", "python3");

        await shell.RunAsync("""
            podman save --quiet built | tests/containers/docker.sh bash -euc '
                docker load
                docker tag localhost/built pinyon
                docker-compose up --detach
                tests/clients/sdcs_outage.py --kill "docker-compose kill node3" --start "docker-compose start node3" \
                    http://127.0.0.1:9527 http://127.0.0.1:9528 http://127.0.0.1:9529'
            """, minutes: 5);
    }
}
