using Pinyon.Messages;

namespace Pinyon.Transactions;

/// <summary>Receives the patches and expiration changes that an <see cref="EntryEditor"/> applies.</summary>
/// <remarks>The methods are called under the key's lock.</remarks>
internal interface IPatchObserver
{
    /// <summary>Returns whether a change that is about to be applied should be reported.</summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="valueLength">The length of the value before the change.</param>
    /// <param name="rangesLength">The length of the change's encoded ranges.</param>
    bool WantsPatch(in CacheKey key, long valueLength, int rangesLength);

    /// <summary>Reports a patch that has given an entry the version <paramref name="version"/>.</summary>
    void OnPatched(in CacheKey key, in PeerPatch patch, ulong version);
}
