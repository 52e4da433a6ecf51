using System.Diagnostics;

namespace Tour;

/// <summary>A pinyon-server child process of the tour or the demo.</summary>
internal sealed class ServerProcess : IDisposable
{
    public static readonly string ProgramPath = Path.Combine(AppContext.BaseDirectory, "pinyon-server.dll");

    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Process _process;

    public ServerProcess(IEnumerable<string> arguments)
    {
        // An interactive node exits when its standard input closes, so no node outlives a parent that is killed.
        var start = new ProcessStartInfo("dotnet", [ProgramPath, "--interactive", .. arguments])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = AppContext.BaseDirectory,
        };

        // The user's own settings must not apply: they could make the node join another cluster.
        foreach (string name in start.Environment.Keys.ToArray())
        {
            if (name.StartsWith("PINYON__", StringComparison.OrdinalIgnoreCase)) start.Environment.Remove(name);
        }

        _process = Process.Start(start)!;
        _process.OutputDataReceived += (_, line) =>
        {
            if (line.Data?.Contains(" is ready", StringComparison.Ordinal) is true) _ready.TrySetResult();
        };
        _process.BeginOutputReadLine();
    }

    public int Id => _process.Id;

    /// <summary>Waits until the node logs that it is ready.</summary>
    /// <exception cref="InvalidOperationException">The node exited. The message contains its error output.</exception>
    public async Task WaitUntilReadyAsync(CancellationToken stop)
    {
        Task<string> errors = _process.StandardError.ReadToEndAsync(stop);
        if (await Task.WhenAny(_ready.Task, errors).WaitAsync(stop) == _ready.Task) return;
        throw new InvalidOperationException($"A node did not start.\n{await errors}".TrimEnd());
    }

    /// <summary>Kills the node with SIGKILL, so that it cannot migrate its entries.</summary>
    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }
}
