using Pinyon.Peers.Details;

namespace Pinyon.Peers;

/// <summary>What one member may ask of another.</summary>
internal enum PeerOperation : byte
{
    /// <summary>Looks up, and loads nothing: what would have to be loaded is not found.</summary>
    Get,

    /// <summary>Looks up, and loads what is not there; may wait as long as the header allows.</summary>
    Load,

    /// <summary>Keeps a value if its condition holds.</summary>
    Set,

    /// <summary>Removes an entry if its condition holds.</summary>
    Delete,

    /// <summary>Drops all entries of the group here; sent to every member. The one item has no key.</summary>
    Clear,

    /// <summary>Drops the entries here that have a tag; sent to every member. The keys of the items are tags.</summary>
    RemoveTag,

    /// <summary>Tells of a key's entry all but the value; loads nothing.</summary>
    Explain,

    /// <summary>
    /// The owner tells a holder to end its copies of these keys, or all of the group's if it names none (R4).
    /// </summary>
    Revoke,

    /// <summary>
    /// The owner hands a replica its entries, each with its version; what the replica has wins if it is higher (R9).
    /// </summary>
    Replicate,

    /// <summary>A holder asks for more of its lease; no keys, and the group does not matter (R4).</summary>
    Renew,

    /// <summary>
    /// Reads an entry, changes it and writes it in one step at its owner; <see cref="PeerUpdate"/> says how. One item.
    /// </summary>
    Update,

    /// <summary>Touches an entry, which renews its time to idle, and tells all but the value; loads nothing.</summary>
    Touch,

    /// <summary>
    /// Lists or counts a part of the keys that the receiver owns, as <see cref="PeerScan"/> says. One item, without a
    /// key; <see cref="PeerStatus.Moved"/> is no answer to it.
    /// </summary>
    Scan,

    /// <summary>
    /// A member asks for the slots that it shall own, and learns which of them the receiver has (R7). One item,
    /// which <c>SlotTake</c> describes.
    /// </summary>
    Take,

    /// <summary>
    /// The sender offers slots to the receiver, or gives them when it has all that is in them (R7). One item,
    /// which <c>SlotGive</c> describes. A receiver that is leaving takes nothing, and answers "not found".
    /// </summary>
    Give,

    /// <summary>
    /// Hands a message to the subscribers of a channel; sent to every member, and the group does not matter. One item:
    /// its key is the channel, its value the message.
    /// </summary>
    Publish,

    /// <summary>
    /// Asks for the right to load a key, and waits for it as long as the header allows. One item, which expects the
    /// version that is of no use to the sender. "Found": there is another one now; "not found": ask again.
    /// </summary>
    Claim,

    /// <summary>
    /// The sender still loads. One item, which expects its ticket. "Found": it has overstayed, and may still deliver;
    /// "not found": the right has ended.
    /// </summary>
    Extend,

    /// <summary>
    /// The sender will deliver nothing. One item with its tags, which expects its ticket. "Found": nothing has
    /// overtaken the load.
    /// </summary>
    Release,

    /// <summary>Keeps what the sender has loaded, unless its right has ended. One item, which expects its ticket.
    /// </summary>
    Deliver,
}
