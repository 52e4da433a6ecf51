namespace Pinyon.Simulation.Tests;

/// <summary>Records the faults and member losses of a simulation, with their times.</summary>
internal sealed class EventLog(TimeProvider time)
{
    private readonly long _began = time.GetTimestamp();
    private readonly List<(TimeSpan Time, string Text)> _events = [];

    /// <summary>The number of faults that started.</summary>
    public int Faults { get; private set; }

    /// <summary>How often a member considered another member lost.</summary>
    public int Losses { get; private set; }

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

    /// <summary>Records that a member considers another member lost.</summary>
    public void AddLoss(string text)
    {
        NoteLoss();
        Add(text);
    }

    /// <summary>Counts a lost member without recording an event.</summary>
    public void NoteLoss() => Losses++;

    public void Add(string text) => _events.Add((time.GetElapsedTime(_began), text));
}
