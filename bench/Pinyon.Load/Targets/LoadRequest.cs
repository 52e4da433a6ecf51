namespace Pinyon.Load.Targets;

/// <summary>A request to send. Each caller reuses one instance to avoid allocations.</summary>
internal sealed class LoadRequest
{
    /// <summary>The index of the server that receives the request.</summary>
    public int Server { get; set; }

    /// <summary>True to read the keys, false to write a new value to each key.</summary>
    public bool IsRead { get; set; }

    /// <summary>Makes the values of a write differ from those of the previous write.</summary>
    public uint Nonce { get; set; }

    /// <summary>The numbers of the keys.</summary>
    public List<int> Keys { get; } = [];
}
