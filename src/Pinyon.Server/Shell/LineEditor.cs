namespace Pinyon.Server.Shell;

/// <summary>
/// The line editor of the interactive shell. It applies key presses to the current line and maintains the command
/// history, but performs no terminal I/O.
/// </summary>
internal sealed class LineEditor
{
    private const int MaxHistoryLength = 100;

    private readonly List<string> _history = [];
    private int _historyIndex;

    /// <summary>The part of the current line before the cursor.</summary>
    public string Left { get; private set; } = "";

    /// <summary>The part of the current line from the cursor to the end.</summary>
    public string Right { get; private set; } = "";

    private int PreviousCharacterLength =>
        Left is [.., _, var last] && char.IsLowSurrogate(last) ? 2 : Math.Min(1, Left.Length);

    private int NextCharacterLength =>
        Right is [var next, _, ..] && char.IsHighSurrogate(next) ? 2 : Math.Min(1, Right.Length);

    public void HandleKey(ConsoleKeyInfo key) => (Left, Right) = (key.Key, key.Modifiers) switch
    {
        (ConsoleKey.Backspace, _) => (Left[..^PreviousCharacterLength], Right),
        (ConsoleKey.Delete, _) or (ConsoleKey.D, ConsoleModifiers.Control) => (Left, Right[NextCharacterLength..]),
        (ConsoleKey.LeftArrow, _) => (Left[..^PreviousCharacterLength], Left[^PreviousCharacterLength..] + Right),
        (ConsoleKey.RightArrow, _) => (Left + Right[..NextCharacterLength], Right[NextCharacterLength..]),
        (ConsoleKey.Home, _) or (ConsoleKey.A, ConsoleModifiers.Control) => ("", Left + Right),
        (ConsoleKey.End, _) or (ConsoleKey.E, ConsoleModifiers.Control) => (Left + Right, ""),
        (ConsoleKey.U, ConsoleModifiers.Control) => ("", Right),
        (ConsoleKey.UpArrow, _) when _historyIndex > 0 => (_history[--_historyIndex], ""),
        (ConsoleKey.DownArrow, _) when _historyIndex < _history.Count =>
            (_history.ElementAtOrDefault(++_historyIndex) ?? "", ""),
        _ => (char.IsControl(key.KeyChar) ? Left : Left + key.KeyChar, Right),
    };

    /// <summary>Returns the current line, adds it to the history, and starts a new empty line.</summary>
    public string Submit()
    {
        string line = Left + Right;
        if (line.Length > 0 && line != _history.LastOrDefault()) _history.Add(line);
        if (_history.Count > MaxHistoryLength) _history.RemoveAt(0);
        Left = "";
        Right = "";
        _historyIndex = _history.Count;
        return line;
    }
}
