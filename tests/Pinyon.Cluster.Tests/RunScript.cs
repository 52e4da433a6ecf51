using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Runs <c>./run.sh</c>. The script uses fixed ports, so only one instance runs at a time on a machine.
/// </summary>
internal sealed class RunScript : IAsyncDisposable
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(5);

    private static volatile bool _isBuilt;

    private readonly FileStream _portLock;

    private RunScript(FileStream turn, RunningProcess process)
    {
        _portLock = turn;
        Process = process;
    }

    /// <summary>The directory of the repository.</summary>
    public static string Root { get; } = FindRoot(AppContext.BaseDirectory);

    public RunningProcess Process { get; }

    /// <summary>Starts a line of bash as a user would, from the root of the repository.</summary>
    /// <param name="line">The command.</param>
    /// <param name="alwaysBuilds">Whether it builds even if an earlier test has done so.</param>
    public static async Task<RunScript> StartAsync(string line, bool alwaysBuilds = false)
    {
        Tier.RequireProgram("curl");
        FileStream turn = await ReservePortsAsync();
        string skip = _isBuilt && !alwaysBuilds ? "1" : "";

        // The runner may have set SIGINT to be ignored and variables for its own build.
        var process = RunningProcess.Start("env", [
            "--chdir", Root, "--default-signal=INT", "-u", "MSBuildExtensionsPath", "-u", "MSBuildSDKsPath",
            "-u", "MSBUILD_EXE_PATH", $"SKIP_BUILD={skip}", "bash", "-c", $"exec {line}",
        ]);
        process.WaitTimeout = StartTimeout; // it builds first, which takes minutes on a busy machine
        return new RunScript(turn, process);
    }

    /// <summary>Waits until all nodes are ready.</summary>
    public async Task ReadyAsync()
    {
        await Process.LineAsync("Press Ctrl-C to stop the cluster", TestContext.Current.CancellationToken);
        _isBuilt = true;
    }

    public async ValueTask DisposeAsync()
    {
        if (!Process.HasExited)
        {
            Signals.SendTerminate(Process.Id);
            await Process.ExitAsync(CancellationToken.None);
        }

        await Process.DisposeAsync();
        await _portLock.DisposeAsync();
    }

    /// <summary>
    /// Waits until no other test uses the script's ports, and reserves them until the result is disposed.
    /// </summary>
    public static async Task<FileStream> ReservePortsAsync()
    {
        FileStream turn = await LockAsync();
        if (Ports.IsFree(9527) && Ports.IsFree(9727) && Ports.IsFree(7946)) return turn;
        await turn.DisposeAsync();
        Tier.Require(isAvailable: false, "The ports of ./run.sh are in use");
        return turn;
    }

    private static async Task<FileStream> LockAsync()
    {
        string path = Path.Combine(Path.GetTempPath(), "pinyon-run-script.lock");
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        limit.CancelAfter(StartTimeout);
        while (true)
        {
            try
            {
                return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            }
            catch (IOException)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(200), TimeProvider.System, limit.Token);
            }
        }
    }

    private static string FindRoot(string directory) =>
        File.Exists(Path.Combine(directory, "Pinyon.slnx"))
            ? directory
            : FindRoot(Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(directory))!);
}
