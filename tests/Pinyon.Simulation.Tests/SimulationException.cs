using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>A failed run, with the seed that reproduces it.</summary>
internal sealed class SimulationException : Exception
{
    /// <summary>The max number of events in a message. The message shows the last ones before the violation.</summary>
    private const int MaxEvents = 16;

    /// <summary>Creates the exception for a failed run.</summary>
    /// <param name="scenario">The scenario.</param>
    /// <param name="seed">The seed.</param>
    /// <param name="events">The faults before the failure.</param>
    /// <param name="fault">The cause.</param>
    public SimulationException(Scenario scenario, int seed, EventLog events, Exception fault)
        : base(
            $"""
            Seed {seed} of '{scenario.Name}': {fault.Message}{StackOf(fault)}
            {string.Join('\n', events.Until(EndOf(fault)).TakeLast(MaxEvents))}
            Again: {Again(scenario, seed)}
            """,
            fault)
    {
        Seed = seed;
        Kind = scenario.Name;
    }

    public int Seed { get; }

    /// <summary>The name of the scenario.</summary>
    public string Kind { get; }

    /// <summary>The first line of the message, which names the seed, the scenario and the broken rule.</summary>
    public string Headline => Message.Split([" These operations", "\n"], StringSplitOptions.None)[0];

    private static string StackOf(Exception fault) =>
        fault is HistoryException or RuleException ? "" : $"\n{fault.StackTrace}";

    private static TimeSpan EndOf(Exception fault) =>
        fault is HistoryException broken ? broken.Window.Max(operation => operation.End.Time) : TimeSpan.MaxValue;

    private static string Again(Scenario scenario, int seed) => scenario.Rounds > 1
        ? $"dotnet run -c Release --project tests/Pinyon.Simulation.Tests -- seeds 1 --from {seed}"
        : $"PINYON_SEED={seed} dotnet test tests/Pinyon.Simulation.Tests -c Release "
            + $"--filter \"DisplayName~{scenario.Name}\"";
}
