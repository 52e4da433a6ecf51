using System.Text;

namespace Pinyon.Server.Shell;

/// <summary>The input and output of the process, which the shell and the log share.</summary>
/// <remarks>
/// The log writes at any time, so each write erases the line that is being typed and draws it again below. Line editors
/// of libraries own the screen while they read, and cannot do that. Where input or output is no terminal, there is no
/// prompt, and lines are read as they come.
/// </remarks>
internal sealed class Terminal : TextWriter
{
    /// <summary>Characters of a line; what follows is dropped, so that the shell can refuse the line.</summary>
    public const int MaxLine = 1 << 20;

    private const string Erase = "\r\e[K", SaveCursor = "\e7", RestoreCursor = "\e8";
    private const string NoWrap = "\e[?7l", Wrap = "\e[?7h";

    private readonly StreamWriter _output = new(Console.OpenStandardOutput(), new UTF8Encoding()) { AutoFlush = true };
    private readonly LineEditor _editor = new();
    private string? _prompt;   // while a line is being typed

    private Terminal()
    {
    }

    /// <summary>Whether a person types and reads, and no script.</summary>
    public bool IsScreen { get; } = !Console.IsInputRedirected && !Console.IsOutputRedirected;

    public override Encoding Encoding => _output.Encoding;

    // The console takes this lock for each write, so any other one would be taken in both orders.
    private static object Lock => Console.Out;

    /// <summary>Takes the place of the console's output. Call it before the log is created.</summary>
    public static Terminal Open()
    {
        var terminal = new Terminal();
        Console.SetOut(terminal);
        return terminal;
    }

    /// <returns>Null at the end of the input.</returns>
    public async Task<string?> ReadLineAsync(string prompt, CancellationToken cancellationToken)
    {
        try
        {
            if (IsScreen) SetPrompt(prompt);

            // A read of the console cannot be cancelled: it is left behind, and ends with the process.
            return await Task.Factory
                .StartNew(ReadLine, cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                .WaitAsync(cancellationToken);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return null;   // the terminal is gone, or the input cannot be read
        }
        finally
        {
            if (IsScreen) SetPrompt(null);
        }
    }

    public override void Write(char value) => Write($"{value}");

    public override void WriteLine(string? value) => Write($"{value}\n");

    /// <param name="value">Whole lines.</param>
    public override void Write(string? value)
    {
        lock (Lock)
        {
            try
            {
                _output.Write(_prompt is null ? value : Erase + value + Typed());
            }
            catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
            {
                // The terminal is gone. The node still has to hand its entries over.
            }
        }
    }

    private string? ReadLine() => IsScreen ? ReadKeys() : ReadCharacters();

    private static string? ReadCharacters()
    {
        var line = new StringBuilder();
        int next;
        while ((next = Console.In.Read()) is not (-1 or '\n'))
        {
            if (line.Length <= MaxLine) line.Append((char)next);
        }

        return next == -1 && line.Length == 0 ? null : line.ToString();
    }

    private string? ReadKeys()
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
                    string line = _editor.Enter();
                    WriteLine(_prompt + line);
                    return line;
                }

                if (length <= MaxLine) _editor.Press(key);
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

    // A long line scrolls in one row, so that it can be erased. A character beyond ASCII may be twice as wide.
    private string Typed()
    {
        string left = _prompt + _editor.Left;
        int start = left.Length;
        for (int room = Console.WindowWidth is > 0 and int width ? width : 80; start > 0 && room > 2; start--)
        {
            room -= char.IsAscii(left[start - 1]) ? 1 : 2;
        }

        return NoWrap + left[start..] + SaveCursor + _editor.Right + RestoreCursor + Wrap;
    }
}
