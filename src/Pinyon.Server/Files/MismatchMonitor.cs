using Pinyon.Reports;

namespace Pinyon.Server.Files;

/// <summary>Reports a file whose slices keep having another version than its description.</summary>
/// <remarks>One mismatch is a replaced file, and those of different files are a deployment.</remarks>
internal sealed class MismatchMonitor(string group, TimeProvider time)
{
    private const int MinMismatches = 3;
    private const int MaxRecords = 64;

    private static readonly TimeSpan Window = TimeSpan.FromMinutes(10);

    private readonly OrderedLock _lock = new();
    private readonly Queue<(ulong KeyHash, long Timestamp)> _latest = [];

    public HealthProblem? Problem => IsRepeated()
        ? new HealthProblem(
            HealthProblem.OriginQuirk,
            $"The origin of the group '{group}' has changed a large file's ETag, length or path {MinMismatches} times "
            + "during downloads, which are aborted then. Make all of its servers send the same ETag for a file, and "
            + "replace a file by renaming a complete one.")
        : null;

    /// <summary>Records that this node has removed a description, because a slice had another version.</summary>
    public void Record(CacheKey key)
    {
        using (_lock.Enter())
        {
            if (_latest.Count == MaxRecords) _latest.Dequeue();
            _latest.Enqueue((key.Hash, time.GetTimestamp()));
        }
    }

    private bool IsRepeated()
    {
        using (_lock.Enter())
        {
            return _latest.Where(each => time.GetElapsedTime(each.Timestamp) < Window)
                .CountBy(each => each.KeyHash)
                .Any(key => key.Value >= MinMismatches);
        }
    }
}
