using Pinyon.Primitives;
using Spectre.Console;

namespace Pinyon.Cli.Output;

/// <summary>
/// Shows the progress of a long operation on standard error: as a bar on a terminal, and otherwise as occasional lines.
/// </summary>
internal static class ProgressDisplay
{
    private const int BarWidth = 24;

    /// <summary>The largest fraction that is shown. Totals are estimates, and 100% would suggest a hang.</summary>
    private const double MaxFraction = 0.99;

    private static readonly TimeSpan BarInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LineInterval = TimeSpan.FromSeconds(5);

    /// <summary>Runs <paramref name="work"/> and shows its progress. The bar is erased when the work ends.</summary>
    /// <param name="terminal">The terminal.</param>
    /// <param name="time">The clock for the updates.</param>
    /// <param name="poll">Returns the current progress. It runs concurrently with the work.</param>
    /// <param name="work">The operation. It starts on the thread pool, so it may block.</param>
    public static async Task<T> RunAsync<T>(
        Terminal terminal, TimeProvider time, Func<ProgressState> poll, Func<Task<T>> work)
    {
        Task<T> running = Task.Run(work);
        if (terminal.IsErrorTerminal && terminal.ErrorConsole.Profile.Capabilities.Interactive)
        {
            await ShowBarAsync(terminal.ErrorConsole, time, poll, running);
        }
        else
        {
            while (await WaitAsync(running, LineInterval, time)) await terminal.Error.WriteLineAsync(ToLine(poll()));
        }

        return await running;
    }

    private static Task ShowBarAsync(IAnsiConsole console, TimeProvider time, Func<ProgressState> poll, Task running)
    {
        var progress = new Progress(console, time) { AutoClear = true, AutoRefresh = false };
        progress.Columns(
            new ProgressBarColumn { Width = BarWidth },
            new TaskDescriptionColumn { Alignment = Justify.Left });
        return progress.StartAsync(async context =>
        {
            ProgressTask bar = context.AddTask("Starting", maxValue: 1);
            do
            {
                ProgressState state = poll();
                bar.Description = Markup.Escape(ToLine(state));
                bar.IsIndeterminate = state.Fraction is null;
                bar.Value = Math.Min(state.Fraction ?? 0, MaxFraction);
                context.Refresh();
            }
            while (await WaitAsync(running, BarInterval, time));
        });
    }

    private static string ToLine(ProgressState state) => SafeText.Escape(
        state.Fraction is { } fraction ? $"{state.Text} ({Math.Min(fraction, MaxFraction):0%})" : state.Text);

    /// <summary>Waits for a task for at most <paramref name="interval"/>. Returns true if it still runs.</summary>
    private static async Task<bool> WaitAsync(Task running, TimeSpan interval, TimeProvider time)
    {
        await running.WaitAsync(interval, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return !running.IsCompleted;
    }
}

/// <summary>The progress of a long operation.</summary>
/// <param name="Text">A short description of the work done so far.</param>
/// <param name="Fraction">The completed part from 0 to 1, or null if the total is unknown.</param>
internal readonly record struct ProgressState(string Text, double? Fraction = null);
