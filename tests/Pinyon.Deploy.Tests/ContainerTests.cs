namespace Pinyon.Deploy.Tests;

/// <summary>
/// Tests the image and the Compose files with Docker's own clients. These tests share the ports from 9527 up.
/// </summary>
[Collection(Engine.InTurn)]
public sealed class ContainerTests(Engine engine, ITestOutputHelper output) : IAsyncDisposable
{
    private Shell? _shell;

    /// <summary>The other two sections have tests of their own.</summary>
    public static TheoryData<string> Titles => [.. DeployPage.Sections.Keys.Except(["Kubernetes", "systemd"])];

    /// <summary>
    /// Prints the logs of the containers that a test left running, and frees the ports for the next test.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (_shell is null) return;
        output.WriteLine(await _shell.RunAsync("""
            [[ ! -e /run/terminal ]] || tail -n 20 /run/terminal
            for name in $(podman ps --all --format '{{.Names}}' --filter 'name=node|etcd|^cache$'); do
                podman logs --names --tail 50 "$name"
                podman rm --force --time 0 "$name"
            done
            """));
    }

    [Theory]
    [MemberData(nameof(Titles))]
    public async Task Every_command_in_the_guide_prints_the_documented_output(string title)
    {
        _shell = await engine.EnterAsync("docker", "docker-compose", "curl");

        await _shell.TypeAsync(title);
    }

    [Theory]
    [InlineData("", "node3")]
    [InlineData("--profile gossip", "gossip-node3")]
    [InlineData("--profile etcd", "etcd-node3")]
    public async Task An_SDCS_client_sees_no_failure_while_a_container_is_killed_and_restarted(
        string profile, string victim)
    {
        string[] etcd = profile.EndsWith("etcd", StringComparison.Ordinal) ? ["etcd"] : [];
        _shell = await engine.EnterAsync(["docker-compose", "python3", .. etcd]);
        if (etcd.Length > 0) await _shell.RunAsync("tests/containers/images.sh etcd");
        string compose = $"docker-compose -f deploy/compose.yaml {profile}";

        output.WriteLine(await _shell.RunAsync($"""
            {compose} up -d
            tests/clients/sdcs_outage.py --kill '{compose} kill {victim}' --start '{compose} start {victim}' \
                http://127.0.0.1:9527 http://127.0.0.1:9528 http://127.0.0.1:9529
            """));

        await ShouldBeHealthyAndConfinedAsync(_shell, await _shell.RunAsync($"{compose} ps -q {victim}"));
        await _shell.RunAsync($"{compose} down --volumes --timeout 0");
    }

    [Fact]
    public async Task The_health_check_of_the_image_reports_whether_the_node_responds()
    {
        _shell = await engine.EnterAsync("openssl");

        string answers = await _shell.RunAsync("""
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=cache.example \
                -keyout - | install -m 644 /dev/stdin /run/node.pem
            podman run --detach --network none --name node-here --read-only --volume /run/node.pem:/pem \
                --env PINYON__HTTP=0.0.0.0:5000 \
                --env PINYON__HTTP_CERT=/pem --env PINYON__HTTP_KEY=/pem --env https_proxy=http://127.0.0.1:1 built
            podman run --detach --network none --name node-elsewhere built --http 1234
            until podman healthcheck run node-here; do sleep 0.1; done
            podman healthcheck run node-elsewhere || podman inspect --format '{{.State.Health.Log}}' node-elsewhere
            """);

        answers.ShouldContain("No node is ready at http://127.0.0.1:8000/healthz: Connection refused");
    }

    [Fact]
    public async Task The_image_can_load_values_from_a_SQLite_file()
    {
        _shell = await engine.EnterAsync("sqlite3");

        string check = await _shell.RunAsync("""
            umask 022; mkdir /run/sql; cd /run/sql
            sqlite3 t.db "CREATE TABLE t (k TEXT, v TEXT); INSERT INTO t VALUES ('pine', 'nut')"
            echo '{"Groups": {"t": {"From": "sqlite:/sql/t.db", "Query": "SELECT v FROM t WHERE k = @key",
                "CheckKey": "pine"}}}' >cache.json
            podman run --rm --network none --read-only --volume "$PWD:/sql:ro" built --config /sql/cache.json --check
            """);

        check.ShouldContain("has 3 bytes");
    }

    private static async Task ShouldBeHealthyAndConfinedAsync(Shell shell, string container)
    {
        string state = await shell.RunAsync($$$"""
            until podman healthcheck run {{{container}}}; do sleep 0.2; done
            podman inspect --format 'read-only {{.HostConfig.ReadonlyRootfs}}, {{.HostConfig.Memory}}' {{{container}}}
            cat /proc/$(podman inspect --format '{{.State.Pid}}' {{{container}}})/status
            """);

        state.ShouldContain($"read-only true, {768 << 20}");
        state.ShouldContain("Uid:\t65532");
        state.ShouldContain("CapBnd:\t0000000000000000");
        state.ShouldContain("NoNewPrivs:\t1");
        string ports = await shell.RunAsync($"podman port {container} | sort");
        ports.ShouldBe("6379/tcp -> 127.0.0.1:9729\n8000/tcp -> 127.0.0.1:9529\n8001/tcp -> 127.0.0.1:9629");
    }
}
