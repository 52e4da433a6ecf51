using System.Diagnostics;
using System.IO.Pipes;

namespace Pinyon.Server.Supervision;

/// <summary>A node of <c>--local-cluster</c>, which runs as a child process.</summary>
/// <remarks>
/// The node stops gracefully when a pipe from its parent closes. Unlike a signal, that works on Windows, and also when
/// the parent process is killed.
/// </remarks>
internal sealed class NodeProcess : IAsyncDisposable
{
    private const string PipeVariable = "PINYON_PARENT_PIPE";

    private static readonly string[] Command = Path.GetFileNameWithoutExtension(Environment.ProcessPath) is "dotnet"
        ? [Environment.ProcessPath!, Path.Combine(AppContext.BaseDirectory, "pinyon-server.dll")]
        : [Environment.ProcessPath!];

    private readonly AnonymousPipeServerStream _stopPipe = new(PipeDirection.Out, HandleInheritability.Inheritable);
    private readonly Process _process;

    /// <summary>Starts a node, and passes each line that it prints to <paramref name="print"/>.</summary>
    public NodeProcess(IEnumerable<string> arguments, Action<string> print)
    {
        _process = Process.Start(new ProcessStartInfo(Command[0], [.. Command[1..], .. arguments])
        {
            UseShellExecute = false,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { [PipeVariable] = _stopPipe.GetClientHandleAsString() },
        })!;
        _stopPipe.DisposeLocalCopyOfClientHandle();
        Exited = Task.WhenAll(ForwardAsync(), _process.WaitForExitAsync());

        async Task ForwardAsync()
        {
            await foreach (ProcessOutputLine line in _process.ReadAllLinesAsync()) print(line.Content);
        }
    }

    /// <summary>Completes when the node has exited and all of its output has been passed on.</summary>
    public Task Exited { get; }

    /// <summary>Makes this process stop with its parent, if it is a node of a local cluster.</summary>
    public static void StopWithParent(IHostApplicationLifetime lifetime)
    {
        if (Environment.GetEnvironmentVariable(PipeVariable) is not { } handle) return;
        _ = RunOnThread(() =>
        {
            using var pipe = new AnonymousPipeClientStream(PipeDirection.In, handle);
            pipe.CopyTo(Stream.Null);
            lifetime.StopApplication();
        });
    }

    /// <summary>Returns the command that starts a node in a POSIX shell, or in PowerShell on Windows.</summary>
    public static string FormatCommand(IEnumerable<string> arguments) =>
        (OperatingSystem.IsWindows() ? "& " : "") + string.Join(' ', Command.Concat(arguments).Select(Quote));

    /// <summary>Stops the node, and waits until it has exited.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopPipe.DisposeAsync();
        await Exited;
        _process.Dispose();
    }

    private static Task RunOnThread(Action action) =>
        Task.Factory.StartNew(action, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static string Quote(string word)
    {
        if (word.All(each => char.IsAsciiLetterOrDigit(each) || each is '-' or '=' or '.' or ':' or '/')) return word;
        string escapedQuote = OperatingSystem.IsWindows() ? "''" : @"'\''";
        return $"'{word.Replace("'", escapedQuote, StringComparison.Ordinal)}'";
    }
}
