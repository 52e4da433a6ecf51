using System.Text;

namespace Pinyon.Server.Shell;

/// <summary>
/// The console of the interactive shell. It reads command lines, and lets log output appear without disturbing the line
/// that the user is typing.
/// </summary>
/// <remarks>
/// The logger can write at any time, so each write erases the current input line and redraws it below the new output.
/// Line-editing libraries take over the screen while they read, and cannot do this. If input or output is redirected,
/// no prompt is shown and lines are read without editing.
/// </remarks>
internal sealed class ShellTerminal : TextWriter
{
    /// <summary>
    /// The maximum length of an input line in characters. A longer line is truncated to one character more than this,
    /// so that the shell can detect and reject it.
    /// </summary>
    public const int MaxLineLength = 1 << 20;

    private const string Erase = "\r\e[K", SaveCursor = "\e7", RestoreCursor = "\e8";
    private const string NoWrap = "\e[?7l", Wrap = "\e[?7h";

    private readonly StreamWriter _output = new(Console.OpenStandardOutput(), new UTF8Encoding()) { AutoFlush = true };
    private readonly Lazy<StreamReader> _input = new(() => TextDecoder.CreateReader(Console.OpenStandardInput()));
    private readonly LineEditor _editor = new();
    private string? _prompt; // Null unless the user is typing a line.

    private ShellTerminal()
    {
    }

    /// <summary>
    /// Whether both standard input and standard output are a terminal, as opposed to a pipe or a file.
    /// </summary>
    public bool IsInteractive { get; } = !Console.IsInputRedirected && !Console.IsOutputRedirected;

    public override Encoding Encoding => _output.Encoding;

    // Use Console.Out as the lock, because the console already locks it for every write. With a separate lock, two
    // threads could take the two locks in opposite orders and deadlock.
    private static object Lock => Console.Out;

    /// <summary>
    /// Creates the terminal and redirects <see cref="Console.Out"/> to it. Call this before the console logger is
    /// created.
    /// </summary>
    public static ShellTerminal Open()
    {
        var terminal = new ShellTerminal();
        Console.SetOut(terminal);
        return terminal;
    }

    /// <summary>
    /// Reads one line of input. On an interactive terminal, shows <paramref name="prompt"/> and supports line editing.
    /// </summary>
    /// <returns>The line, or null at the end of the input.</returns>
    public async Task<string?> ReadLineAsync(string prompt, CancellationToken cancellationToken)
    {
        try
        {
            if (IsInteractive) SetPrompt(prompt);

            // A console read cannot be cancelled, so run it on a dedicated thread. On cancellation, that thread is
            // abandoned until the process exits.
            return await Task.Factory
                .StartNew(ReadLine, cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                .WaitAsync(cancellationToken);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return null; // Treat a closed terminal or unreadable input as the end of the input.
        }
        finally
        {
            if (IsInteractive) SetPrompt(null);
        }
    }

    public override void Write(char value) => Write($"{value}");

    public override void WriteLine(string? value) => Write($"{value}\n");

    /// <summary>
    /// Writes output. If the user is typing, erases the input line first and redraws it below the output.
    /// </summary>
    /// <param name="value">The text to write, which must consist of complete lines.</param>
    public override void Write(string? value)
    {
        lock (Lock)
        {
            try
            {
                _output.Write(_prompt is null ? value : Erase + value + RenderInputLine());
            }
            catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
            {
                // Ignore the error: the terminal has been closed, but the node must keep running to migrate its entries
                // before it exits.
            }
        }
    }

    private string? ReadLine() => IsInteractive ? ReadEditedLine() : ReadRedirectedLine();

    // CR LF ends two lines, of which the second is empty and has no effect.
    private string? ReadRedirectedLine()
    {
        var line = new StringBuilder();
        int next;
        while ((next = _input.Value.Read()) is not (-1 or '\n' or '\r'))
        {
            if (line.Length <= MaxLineLength) line.Append((char)next);
        }

        return next == -1 && line.Length == 0 ? null : line.ToString();
    }

    private string? ReadEditedLine()
    {
        while (true)
        {
            ConsoleKeyInfo key = Console.ReadKey(intercept: true);
            lock (Lock)
            {
                int length = _editor.Left.Length + _editor.Right.Length;
                if (key is { Key: ConsoleKey.D, Modifiers: ConsoleModifiers.Control } && length == 0) return null;
                if (key.Key is ConsoleKey.Enter)
                {
                    string line = _editor.Submit();
                    WriteLine(_prompt + line);
                    return line;
                }

                if (length <= MaxLineLength) _editor.HandleKey(key);
                Write("");
            }
        }
    }

    private void SetPrompt(string? prompt)
    {
        lock (Lock)
        {
            _prompt = prompt;
            Write(Erase);
        }
    }

    // Returns the escape sequences that draw the prompt and the input line. A long line scrolls within one row, so that
    // it can be erased again. Non-ASCII characters are assumed to be two columns wide.
    private string RenderInputLine()
    {
        string left = _prompt + _editor.Left;
        int start = left.Length;
        for (int freeColumns = Console.WindowWidth is > 0 and int width ? width : 80;
            start > 0 && freeColumns > 2;
            start--)
        {
            freeColumns -= char.IsAscii(left[start - 1]) ? 1 : 2;
        }

        return NoWrap + left[start..] + SaveCursor + _editor.Right + RestoreCursor + Wrap;
    }
}
