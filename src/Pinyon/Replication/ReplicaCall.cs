namespace Pinyon.Replication;

/// <summary>The writes that are sent to one member, and the member's answers. Can be reused.</summary>
internal sealed class ReplicaCall
{
    public string Member { get; set; } = "";

    public List<ReplicaWrite> Writes { get; } = [];

    /// <summary>The answer to each write, which is null if there was no reply in time.</summary>
    public List<ReplicaResult?> Results { get; } = [];

    /// <summary>Completes when <see cref="Results"/> is filled. Must be awaited exactly once.</summary>
    public ValueTask Completion { get; set; }
}
