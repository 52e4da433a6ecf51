using System.Collections.Concurrent;
using Pinyon.HitRates.Traces;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Reads recorded request traces, which are not part of the repository. They are in the folder that the environment
/// variable <c>PINYON_TRACES</c> names, or else in <c>artifacts/traces</c>.
/// </summary>
internal static class TraceFolder
{
    private static readonly ConcurrentDictionary<string, Trace> Cache = [];

    private static readonly string? Folder =
        Environment.GetEnvironmentVariable("PINYON_TRACES") is { Length: > 0 } folder ? folder : FindInArtifacts();

    /// <summary>Returns a trace. Skips the test if there is no trace folder, even in CI.</summary>
    public static Trace Trace(string name)
    {
        Assert.SkipWhen(Folder is null, "The recorded traces are missing. Run bench/traces/convert.py.");
        return Cache.GetOrAdd(name, static name => TraceFile.Read(Folder!, name));
    }

    private static string? FindInArtifacts()
    {
        for (DirectoryInfo? at = new(AppContext.BaseDirectory); at is not null; at = at.Parent)
        {
            string folder = Path.Combine(at.FullName, "artifacts", "traces");
            if (Directory.Exists(folder) && TraceFile.Names(folder).Count > 0) return folder;
        }

        return null;
    }
}
