using Microsoft.Extensions.Logging;

namespace Pinyon.Diagnostics;

/// <summary>
/// Records this node's contacts with foreign nodes, which belong to another cluster or are not the member that was
/// expected at their address. Counts every contact, and logs each foreign node once.
/// </summary>
/// <param name="logger">Receives the warnings.</param>
/// <param name="time">The clock that determines how long a foreign node affects health.</param>
internal sealed class ForeignNodeLog(ILogger logger, TimeProvider time)
{
    /// <summary>The maximum number of foreign nodes that are logged within <see cref="LogInterval"/>.</summary>
    public const int MaxLoggedNodes = 100;

    private static readonly TimeSpan LogInterval = TimeSpan.FromHours(1);

    /// <summary>
    /// How long <see cref="Problem"/> lasts after a contact. It exceeds the longest interval at which a membership
    /// provider contacts a configured address, so the problem is reported until its cause is gone.
    /// </summary>
    private static readonly TimeSpan ProblemDuration = TimeSpan.FromSeconds(15);

    private readonly NonThrowingLogger _logger = new(logger);
    private readonly HashSet<string> _logged = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();
    private long _clearedAt = time.GetTimestamp();
    private long _count;
    private string? _problem;
    private long _problemAt;

    /// <summary>The number of contacts with foreign nodes.</summary>
    public long Count => Volatile.Read(ref _count);

    /// <summary>
    /// A sentence about a foreign node that has recently answered where this node expects a member, or null.
    /// </summary>
    public string? Problem
    {
        get
        {
            lock (_lock)
            {
                return _problem is not null && time.GetElapsedTime(_problemAt) < ProblemDuration ? _problem : null;
            }
        }
    }

    /// <summary>Records one contact with a foreign node.</summary>
    /// <param name="description">A sentence that identifies the foreign node and says how it differs.</param>
    /// <param name="isMemberExpected">
    /// Whether this node's configuration or member list names the foreign node's address, which degrades health.
    /// </param>
    public void Record(string description, bool isMemberExpected)
    {
        Interlocked.Increment(ref _count);
        lock (_lock)
        {
            if (isMemberExpected)
            {
                _problem = description;
                _problemAt = time.GetTimestamp();
            }

            if (!TryMarkLoggedLocked(description)) return;
        }

        NodeLog.ForeignNode(_logger, description);
    }

    private bool TryMarkLoggedLocked(string description)
    {
        if (_logged.Count >= MaxLoggedNodes)
        {
            if (time.GetElapsedTime(_clearedAt) < LogInterval) return false;
            _logged.Clear();
            _clearedAt = time.GetTimestamp();
        }

        return _logged.Add(description);
    }
}
