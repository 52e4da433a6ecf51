using Pinyon.Cli.Output;
using Spectre.Console;

namespace Pinyon.Cli.Top;

/// <summary>
/// The full-screen display of <c>pinyon top</c>. It uses the terminal's alternate screen, so that the earlier content
/// of the terminal returns afterward.
/// </summary>
internal sealed class TopScreen(CommandContext context, TopPoller poller)
{
    private const string Open = "\e[?1049h\e[?25l"; // Switch to the alternate screen, and hide the cursor.
    private const string Close = "\e[?25h\e[?1049l";
    private const string EraseLine = "\e[2K";

    /// <summary>How often the screen checks for a key press and for a new size of the window.</summary>
    private static readonly TimeSpan InputInterval = TimeSpan.FromMilliseconds(100);

    private readonly IAnsiConsole _console = context.Terminal.Console;
    private readonly TextWriter _output = context.Terminal.Out;

    /// <summary>Shows samples until the user presses Q or Ctrl+C.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var polling = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await _output.WriteAsync(Open, CancellationToken.None);
        try
        {
            (int, int) drawnSize = Draw();
            Task poll = poller.PollAsync(polling.Token);
            while (!IsQuitPressed())
            {
                await poll.WaitAsync(InputInterval, context.Time, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellationToken.ThrowIfCancellationRequested();
                bool hasSample = poll.IsCompleted;
                if (hasSample) await poll;
                if (hasSample || drawnSize != (_console.Profile.Width, _console.Profile.Height)) drawnSize = Draw();
                if (hasSample) poll = poller.PollAsync(polling.Token);
            }
        }
        finally
        {
            await polling.CancelAsync();
            await _output.WriteAsync(Close, CancellationToken.None);
        }
    }

    private bool IsQuitPressed()
    {
        while (context.Terminal.ReadKey() is { } key)
        {
            if (key is 'q' or 'Q') return true;
        }

        return false;
    }

    /// <summary>Overwrites every line of the screen, and returns the size of the screen.</summary>
    private (int Width, int Height) Draw()
    {
        int width = _console.Profile.Width;
        int height = _console.Profile.Height;
        TopSample sample = poller.Sample;
        string groups = context.SelectedGroup is { } group ? $"group {group}" : "all groups";
        string details = $"  {sample.Time:HH:mm:ss}  {groups}  {context.Client.Address}  q: quit";
        List<TextLine> lines = [new(StyledText.Bold("pinyon top"), details)];
        if (poller.Error is { } error)
        {
            var message = new StyledText($"{error.Message} Retrying; the numbers below are old.", Color.Red);
            lines.AddRange(TextLine.Wrap(_console, "", message));
        }

        lines.AddRange(TopLayout.Render(sample, width, height - lines.Count));
        for (int row = 0; row < height; row++)
        {
            _output.Write($"\e[{row + 1};1H{EraseLine}");
            if (row < lines.Count) lines[row].Write(_console);
        }

        return (width, height);
    }
}
