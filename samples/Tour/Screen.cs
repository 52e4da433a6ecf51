namespace Tour;

/// <summary>Prints the tour in 80 columns, and throws if a command has an unexpected result.</summary>
internal sealed class Screen(CancellationToken stop)
{
    private const int Width = 80;
    private const string Continuation = " \\";

    private static readonly TimeSpan ReadingTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RepeatTimeout = TimeSpan.FromMinutes(2);

    private readonly bool _isTerminal = !Console.IsOutputRedirected;
    private int _step;

    /// <summary>Quotes a word for a POSIX shell, if necessary.</summary>
    public static string Quote(string word) =>
        word.All(each => char.IsAsciiLetterOrDigit(each) || "-./:_".Contains(each))
            ? word
            : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    public async Task BeginStepAsync(string title, string explanation)
    {
        if (_step > 0) await PauseAsync();
        Console.WriteLine();
        WriteLine($"== {++_step}. {title} ".PadRight(Width - 1, '='), ConsoleColor.DarkYellow);
        Console.WriteLine($"{explanation}\n");
        await PauseAsync();
    }

    public void ShowComment(string text) => WriteLine($"# {text}", ConsoleColor.DarkYellow);

    /// <summary>Prints a shell command, and breaks long lines between its <paramref name="parts"/>.</summary>
    public void ShowCommand(params IEnumerable<string> parts)
    {
        string line = "$";
        foreach (string part in parts)
        {
            if ($"{line} {part}{Continuation}".Length > Width)
            {
                WriteLine(line + Continuation, ConsoleColor.DarkCyan);
                line = "   ";
            }

            line = $"{line} {part}";
        }

        WriteLine(line, ConsoleColor.DarkCyan);
    }

    /// <summary>Prints a command, runs it, and prints its output. Returns the matches of its pattern.</summary>
    public async Task<string[]> RunAsync(Curl command)
    {
        ShowCommand(command.FormatCommand());
        string[] results = await command.RunAsync(stop);
        if (command.FormatOutput(results) is { Length: > 0 } output) Console.WriteLine(output);
        return results;
    }

    /// <summary>Runs a command like <see cref="RunAsync"/>, and checks its output.</summary>
    public async Task ExpectAsync(Curl command, string expected)
    {
        string output = command.FormatOutput(await RunAsync(command)).Trim();
        if (output != expected) throw new InvalidOperationException($"The output should be '{expected}'.");
    }

    /// <summary>Prints and runs a loop that repeats a command until its pattern matches.</summary>
    public async Task RepeatUntilMatchAsync(Curl command)
    {
        ShowCommand(["until", .. command.FormatCommand(), "; do :; done"]);
        long start = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(start) < RepeatTimeout)
        {
            if (await command.RunAsync(stop) is not [var match]) continue;
            Console.WriteLine(match);
            return;
        }

        throw new TimeoutException("The pattern never matched.");
    }

    /// <summary>Prints and runs the shell's sleep command.</summary>
    public Task SleepAsync(int seconds)
    {
        ShowCommand($"sleep {seconds}");
        return Task.Delay(TimeSpan.FromSeconds(seconds), TimeProvider.System, stop);
    }

    /// <summary>Prints a conclusion from the preceding commands, or throws if it is not the expected one.</summary>
    public void Confirm(string conclusion, bool isExpected = true)
    {
        if (!isExpected) throw new InvalidOperationException(conclusion);
        WriteLine($"OK: {conclusion}", ConsoleColor.DarkGreen);
    }

    /// <summary>Reports success and, in a terminal, waits for Enter.</summary>
    public async Task FinishAsync()
    {
        WriteLine($"\nAll {_step} steps passed. Their code is in samples/Tour/Steps.cs.", ConsoleColor.DarkGreen);
        if (!_isTerminal || Console.IsInputRedirected) return;
        Console.WriteLine("The nodes still run, so you can paste the curl commands into another terminal.");
        Console.WriteLine("Without node1, some results will differ. Press Enter to stop the nodes.");

        // The tour has passed, so Ctrl-C is as good as Enter.
        await Task.WhenAny(Task.Run(Console.ReadLine, stop).WaitAsync(stop));
    }

    private Task PauseAsync() => _isTerminal ? Task.Delay(ReadingTime, TimeProvider.System, stop) : Task.CompletedTask;

    private void WriteLine(string text, ConsoleColor color)
    {
        if (_isTerminal) Console.ForegroundColor = color;
        Console.WriteLine(text);
        if (_isTerminal) Console.ResetColor();
    }
}
