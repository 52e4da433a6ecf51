using System.Collections.Concurrent;
using Pinyon.HitRates.Traces;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Reads recorded request traces, which are not part of the repository. They are in the folder that the environment
/// variable <c>PINYON_TRACES</c> names, or else in <c>../shared/traces</c>.
/// </summary>
internal static class TraceFolder
{
    private static readonly ConcurrentDictionary<string, Trace> Cache = [];

    private static readonly string? Folder =
        Environment.GetEnvironmentVariable("PINYON_TRACES") is { Length: > 0 } folder ? folder : FindBesideRepository();

    /// <summary>Returns a trace. Skips the test if there is no trace folder, even in CI.</summary>
    public static Trace Trace(string name)
    {
        Assert.SkipWhen(Folder is null, "The recorded traces are missing. Set PINYON_TRACES to their folder.");
        return Cache.GetOrAdd(name, static name => TraceFile.Read(Folder!, name));
    }

    private static string? FindBesideRepository()
    {
        for (DirectoryInfo? at = new(AppContext.BaseDirectory); at is not null; at = at.Parent)
        {
            string beside = Path.Combine(at.FullName, "..", "shared", "traces");
            if (File.Exists(Path.Combine(beside, "golden_misses.csv"))) return beside;
        }

        return null;
    }
}
