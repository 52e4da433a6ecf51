using System.Collections.Concurrent;
using System.Diagnostics;

namespace Pinyon.TestKit.Processes;

/// <summary>
/// A process that a test started. Records the output and the exit code, and kills the process on disposal.
/// </summary>
internal sealed class RunningProcess : IAsyncDisposable
{
    private const int ReportedLines = 30;

    private readonly Process _process;
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly SemaphoreSlim _arrived = new(0);
    private readonly Task _reading;

    private RunningProcess(Process process)
    {
        _process = process;
        _reading = Task.Run(ReadAsync);
    }

    /// <summary>How long a test waits for an output line or for the process to exit.</summary>
    public TimeSpan WaitTimeout { get; set; } = TimeSpan.FromSeconds(60);

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

    /// <summary>All output, for the message of a failing test.</summary>
    public string Output => string.Join('\n', _lines);

    public static RunningProcess Start(string program, params IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            UseShellExecute = false,
        };

        // A test process that crashes or is killed disposes nothing.
        if (OperatingSystem.IsLinux()) start.KillOnParentExit = true;

        // Run with the settings that users get. test.sh changes this one for the test process only.
        start.Environment.Remove("DOTNET_EnableWriteXorExecute");

        // This variable sets the number of a test's random seeds, but a server refuses it as a misspelled setting.
        start.Environment.Remove("PINYON_SEEDS");
        return new RunningProcess(Process.Start(start)!);
    }

    /// <summary>Waits for an output line that contains a text.</summary>
    public async Task<string> LineAsync(string text, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(WaitTimeout);
        while (true)
        {
            if (_lines.FirstOrDefault(line => line.Contains(text, StringComparison.Ordinal)) is { } found)
            {
                return found;
            }

            if (_reading.IsCompleted && _arrived.CurrentCount == 0)
            {
                throw new InvalidOperationException($"The process exited without printing '{text}':\n{Output}");
            }

            await _arrived.WaitAsync(TimeSpan.FromSeconds(1), limit.Token);
        }
    }

    /// <summary>Waits for the process to exit and returns the exit code.</summary>
    public async Task<int> ExitAsync(CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(WaitTimeout);
        await _process.WaitForExitAsync(limit.Token);
        await _reading.WaitAsync(limit.Token);
        return _process.ExitCode;
    }

    /// <summary>Private memory in bytes: RssAnon and RssShmem.</summary>
    public long PrivateMemory() => File.ReadLines($"/proc/{Id}/status")
        .Select(line => line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
        .Where(words => words[0] is "RssAnon:" or "RssShmem:")
        .Sum(words => long.Parse(words[1])) << 10;

    /// <summary>Returns the highest resident size so far in megabytes, including shared program files.</summary>
    public long PeakResidentMegabytes() => File.ReadLines($"/proc/{Id}/status")
        .Select(line => line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
        .Where(words => words[0] is "VmHWM:")
        .Sum(words => long.Parse(words[1])) >> 10;

    public async ValueTask DisposeAsync()
    {
        string end = _process.HasExited ? $"exited with {_process.ExitCode}" : "was still running";
        if (!_process.HasExited)
        {
            _process.Kill();
        }

        await _process.WaitForExitAsync();
        await _reading;

        // The runner prints a test's output only if the test fails.
        string lastLines = string.Join('\n', _lines.TakeLast(ReportedLines));
        TestContext.Current.TestOutputHelper?.WriteLine($"Process {Id} {end}. Its output ends with:\n{lastLines}");
        _process.Dispose();
        _arrived.Dispose();
        if (_lines.Any(line => line.Contains(Invariant.MessagePrefix, StringComparison.Ordinal)))
        {
            Assert.Fail($"An invariant was violated in another process:\n{Output}");
        }
    }

    private async Task ReadAsync()
    {
        await foreach (ProcessOutputLine line in _process.ReadAllLinesAsync())
        {
            _lines.Enqueue(line.Content);
            _arrived.Release();
        }
    }
}
