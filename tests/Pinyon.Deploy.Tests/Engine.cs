using Pinyon.Deploy.Tests;
using Pinyon.TestKit;

[assembly: AssemblyFixture(typeof(Engine))]

namespace Pinyon.Deploy.Tests;

/// <summary>The container engine of tests/containers/engine.sh, with the image "built". The first test that needs it
/// starts it, and waits for the native compilation.</summary>
public sealed class Engine : IAsyncDisposable
{
    /// <summary>Tests with time limits must not run beside a compilation or the start of another system.</summary>
    public const string InTurn = "one at a time";

    // The engine runs until it can lock this file, so it also exits when this process is killed.
    private readonly FileStream _lifetimeLock = File.Create(Path.GetTempFileName(), 1, FileOptions.DeleteOnClose);
    private readonly Lazy<Task<Shell>> _shell;
    private RunningProcess? _process;

    public Engine() => _shell = new(StartAsync);

    public async ValueTask DisposeAsync()
    {
        await _lifetimeLock.DisposeAsync();
        if (_process is null) return;
        await _process.ExitAsync(CancellationToken.None);
        await _process.DisposeAsync();
    }

    /// <summary>
    /// Returns a shell in the engine's namespaces. Skips the test if the engine or one of the programs cannot run.
    /// </summary>
    internal Task<Shell> EnterAsync(params string[] programs)
    {
        Tier.Require(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "Podman needs root on Linux.");
        Shell.Needs([
            "podman", "runc", "/usr/lib/podman/aardvark-dns", "iptables", "ip", "gcc", "dpkg-query", .. programs,
        ]);
        return _shell.Value;
    }

    private async Task<Shell> StartAsync()
    {
        _process = Shell.Local.Start($"""
            exec tests/containers/engine.sh bash -ec 'tests/containers/images.sh machine
                podman run --rm --volume /usr:/usr:ro machine true
                export -p >/run/environment
                echo Containers run.
                flock 3' 3<{Shell.Quote(_lifetimeLock.Name)}
            """);
        try
        {
            await _process.LineAsync("Containers run.", CancellationToken.None);
        }
        catch (InvalidOperationException)
        {
            Tier.Require(isAvailable: false, $"Podman cannot run here: {_process.Output.ReplaceLineEndings(" ")}");
        }

        int id = _process.Id;
        var shell = new Shell(
            ["nsenter", $"--target={id}", "--mount", "--net", $"--pid=/proc/{id}/ns/pid_for_children", "env", "-i"],
            $"source /run/environment; cd {Shell.Quote(Shell.Root)}");
        await Shell.Local.RunAsync("./build.sh restore-native", minutes: 10);
        await shell.RunAsync("""
            tests/containers/images.sh node
            install -D -t artifacts/native/image "$(podman image mount built)/usr/local/bin"/*
            """, minutes: 20);
        return shell;
    }
}
