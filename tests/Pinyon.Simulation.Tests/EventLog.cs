namespace Pinyon.Simulation.Tests;

/// <summary>Records the faults and member losses of a simulation, with their times.</summary>
internal sealed class EventLog(TimeProvider time)
{
    private readonly long _began = time.GetTimestamp();
    private readonly List<(TimeSpan Time, string Text)> _events = [];

    /// <summary>The number of faults that started.</summary>
    public int Faults { get; private set; }

    public IEnumerable<string> Lines => Until(TimeSpan.MaxValue);

    /// <summary>Returns the events up to a time.</summary>
    public IEnumerable<string> Until(TimeSpan end) => _events
        .Where(each => each.Time <= end)
        .Select(each => $"{each.Time.TotalSeconds,7:F3} s  {each.Text}");

    /// <summary>Records the start of a fault.</summary>
    public void AddFault(string text)
    {
        Faults++;
        Add(text);
    }

    public void Add(string text)
    {
        _events.Add((time.GetElapsedTime(_began), text));
        if (MessageText.IsWanted) Trace($"*** {text}");
    }

    /// <summary>Prints a line of the trace.</summary>
    public void Trace(string text) => Console.WriteLine($"{time.GetElapsedTime(_began).TotalSeconds,7:F3} s  {text}");
}
