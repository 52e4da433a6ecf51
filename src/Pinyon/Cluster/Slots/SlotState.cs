namespace Pinyon.Cluster.Slots;

/// <summary>The state of a slot on this node. <see cref="SlotStates"/> describes the transitions.</summary>
internal enum SlotState : byte
{
    /// <summary>The slot belongs to another member.</summary>
    Remote,

    /// <summary>This node is the slot's current owner: it serves the slot and has all of its entries.</summary>
    Serving,

    /// <summary>
    /// The slot is assigned to this node, but its entries have not arrived yet, and another member may still be serving
    /// it.
    /// </summary>
    Importing,

    /// <summary>
    /// This node has recently migrated the slot to another member, and redirects all requests for it.
    /// </summary>
    Migrated,
}
