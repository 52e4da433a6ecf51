using System.Globalization;
using System.Text;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>The result of one simulation run.</summary>
/// <param name="History">The operations of all keys.</param>
/// <param name="Events">The faults.</param>
/// <param name="Time">The duration of the run in virtual time.</param>
internal sealed record SimulationResult(IReadOnlyList<Operation> History, EventLog Events, TimeSpan Time)
{
    /// <summary>The number of client requests. A request for many keys counts once.</summary>
    public int Requests => History
        .Where(each => each.Kind is not (OperationKind.Load or OperationKind.Change))
        .DistinctBy(each => (each.Client, each.Start.Time, each.Kind)).Count();

    /// <summary>Returns a hash of the run. Equal runs have equal hashes, in every process.</summary>
    public ulong Trace()
    {
        var text = new StringBuilder();
        foreach (string line in Events.Lines) text.AppendLine(line);
        foreach (Operation each in History.OrderBy(each => each.Start.Order).ThenBy(each => each.End.Order))
        {
            text.Append(CultureInfo.InvariantCulture, $"{each.Client} {each.Start.Order} {each.Start.Time.Ticks} ")
                .Append(CultureInfo.InvariantCulture, $"{each.End.Order} {each.End.Time.Ticks} {(int)each.Kind} ")
                .Append(CultureInfo.InvariantCulture, $"{(int)each.Outcome} {each.Value} {each.Before} ")
                .Append(CultureInfo.InvariantCulture, $"{each.Version}\n");
        }

        return StableHash.Of(Encoding.UTF8.GetBytes(text.Append(Time.Ticks).ToString()));
    }
}
