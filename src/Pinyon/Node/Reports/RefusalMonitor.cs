using System.Collections.Concurrent;

namespace Pinyon.Reports;

/// <summary>Remembers which connection limits have recently refused a client, for the node's health.</summary>
internal sealed class RefusalMonitor(MonotonicTime time)
{
    private readonly ConcurrentDictionary<string, long> _refusedAt = new(StringComparer.Ordinal);

    /// <summary>One message for each limit that has refused a client within the last minute.</summary>
    public IEnumerable<string> Problems =>
        _refusedAt.Where(each => time.Now - each.Value < TimeSpan.MillisecondsPerMinute).Select(each => each.Key);

    /// <summary>Records a refused HTTP, gRPC or Redis connection.</summary>
    public void OnConnectionRefused() =>
        Record("Client connections were refused in the last minute. Raise --max-connections.");

    /// <summary>Records a refused .NET client of a peer port that accepts <paramref name="limit"/> of them.</summary>
    public void OnDotnetClientRefused(long limit, bool dependsOnOpenFiles) => Record(
        $".NET clients beyond the limit of {limit} were refused in the last minute. "
        + (dependsOnOpenFiles ? "Raise the limit on open files (ulimit -n)." : "This limit cannot be raised."));

    private void Record(string problem) => _refusedAt[problem] = time.Now;
}
