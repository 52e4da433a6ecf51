using System.Text;
using Spectre.Console;

namespace Pinyon.Cli.Output;

/// <summary>Tells Spectre.Console where to write, and how much space is available.</summary>
internal sealed class ConsoleOutput(TextWriter writer, bool isTerminal, Func<(int Width, int Height)> getSize)
    : IAnsiConsoleOutput
{
    /// <summary>The size of a pipe or file. It is large, so that no line is wrapped or cut off.</summary>
    private const int UnlimitedSize = 1_000;

    public TextWriter Writer => writer;

    public bool IsTerminal => isTerminal;

    public int Width => isTerminal ? OrDefault(getSize().Width, 80) : UnlimitedSize;

    public int Height => isTerminal ? OrDefault(getSize().Height, 24) : UnlimitedSize;

    public void SetEncoding(Encoding encoding)
    {
        // The output is always UTF-8.
    }

    // Some terminals, such as serial consoles, report a size of zero.
    private static int OrDefault(int size, int defaultSize) => size > 0 ? size : defaultSize;
}
