using Microsoft.Extensions.Logging;

namespace Pinyon.Diagnostics;

/// <summary>
/// Records this node's contacts with foreign nodes, which belong to another cluster, are not the member that was
/// expected at their address, or speak another protocol. Counts every contact, and logs each foreign node once.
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
    private readonly OrderedLock _lock = new();
    private long _clearedAt = time.GetTimestamp();
    private long _count;
    private Contact? _foreign;
    private Contact? _incompatible;

    /// <summary>The number of contacts with foreign nodes.</summary>
    public long Count => Volatile.Read(ref _count);

    /// <summary>
    /// A sentence about a foreign node that has recently answered where this node expects a member, or null.
    /// </summary>
    public string? Problem => DescribeIfRecent(Volatile.Read(ref _foreign));

    /// <summary>Like <see cref="Problem"/>, for a node that shares no protocol version with this node.</summary>
    public string? Incompatibility => DescribeIfRecent(Volatile.Read(ref _incompatible));

    /// <summary>Records one contact with a foreign node.</summary>
    /// <param name="description">A sentence that identifies the foreign node and says how it differs.</param>
    /// <param name="isMemberExpected">
    /// Whether this node's configuration or member list names the foreign node's address, which degrades health.
    /// </param>
    public void Record(string description, bool isMemberExpected)
    {
        if (Record(ref _foreign, description, isMemberExpected)) NodeLog.ForeignNode(_logger, description);
    }

    /// <summary>Records one contact with a node of this cluster that shares no protocol version with it.</summary>
    /// <inheritdoc cref="Record(string, bool)" path="/param"/>
    public void RecordIncompatible(string description, bool isMemberExpected)
    {
        if (Record(ref _incompatible, description, isMemberExpected)) NodeLog.IncompatibleNode(_logger, description);
    }

    // Returns whether the contact must be logged.
    private bool Record(ref Contact? latest, string description, bool isMemberExpected)
    {
        Interlocked.Increment(ref _count);
        if (isMemberExpected) Volatile.Write(ref latest, new Contact(description, time.GetTimestamp()));
        using (_lock.Enter()) return TryMarkLoggedLocked(description);
    }

    private string? DescribeIfRecent(Contact? contact) =>
        contact is not null && time.GetElapsedTime(contact.Time) < ProblemDuration ? contact.Description : null;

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

    private sealed record Contact(string Description, long Time);
}
