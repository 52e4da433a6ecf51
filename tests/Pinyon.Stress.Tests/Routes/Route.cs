namespace Pinyon.Stress.Tests.Routes;

/// <summary>One way to get and set keys. It lets the <see cref="Call"/> disturb each operation.</summary>
internal abstract class Route(string name, TrackedKey[] keys)
{
    public string Name => name;

    /// <summary>The largest number of keys in one call.</summary>
    public int MaxKeys { get; init; } = 1;

    /// <summary>Whether a key that has been written may be missing, because the group evicts entries.</summary>
    public bool Evicts { get; init; }

    /// <summary>Whether a call starts in a work item of its own, so that it shares no frame.</summary>
    public bool IsAlone { get; init; }

    /// <summary>Whether the calls have begun to take the path that the route is meant to test.</summary>
    public virtual bool IsWarm => true;

    /// <summary>The number of nodes that can receive the calls.</summary>
    public abstract int NodeCount { get; }

    /// <summary>Returns the keys that the callers on one node use.</summary>
    public virtual TrackedKey[] GetKeys(int node) => keys;

    /// <summary>Returns the value of each key, or null for a missing key.</summary>
    public abstract ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call);

    /// <summary>Stores the new value of each key, or removes a key that the next get loads.</summary>
    public abstract ValueTask SetAsync(Call call);

    // The implicit conversion would turn a null array into an empty value.
    protected static ReadOnlyMemory<byte>? ToValue(byte[]? bytes) =>
        bytes is null ? default(ReadOnlyMemory<byte>?) : bytes;
}
