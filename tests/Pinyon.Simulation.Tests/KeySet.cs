using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>The keys of one group, and the history of their operations.</summary>
internal sealed record KeySet(HistoryRecorder History, IReadOnlyList<string> Keys, string Group);
