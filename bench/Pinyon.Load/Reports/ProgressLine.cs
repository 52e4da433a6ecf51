namespace Pinyon.Load.Reports;

/// <summary>Reports progress once a second: on a terminal in one line that is overwritten, else line by line.</summary>
internal sealed class ProgressLine(TextWriter output, bool isTerminal, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private int _width;

    /// <summary>
    /// Prints the progress every second until <paramref name="work"/> completes, then clears the line on a terminal.
    /// </summary>
    public async Task FollowAsync(Task work, Func<string> formatProgress)
    {
        using var timer = new PeriodicTimer(Interval, time);
        while (await Task.WhenAny(work, timer.WaitForNextTickAsync().AsTask()) != work)
        {
            Show(formatProgress());
        }

        Clear();
    }

    private void Show(string text)
    {
        if (!isTerminal)
        {
            output.WriteLine(text);
            return;
        }

        output.Write($"\r{text.PadRight(_width)}");
        _width = text.Length;
    }

    private void Clear()
    {
        if (_width > 0)
        {
            output.Write($"\r{new string(' ', _width)}\r");
            _width = 0;
        }
    }
}
