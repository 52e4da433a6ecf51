using System.Collections.Concurrent;
using Pinyon.Messages;

namespace Pinyon.Replication;

/// <summary>Remembers the latest patches of all groups for replication, and drops the oldest when full.</summary>
/// <param name="maxBytes">The memory for the patches and their keys.</param>
internal sealed class PatchLog(long maxBytes)
{
    /// <summary>The memory of a logged patch apart from its bytes and its key, assuming a chain of its own.</summary>
    private const int BytesPerPatch = 512;

    private readonly OrderedLock _lock = new();
    private readonly ConcurrentDictionary<(string Group, CacheKey Key), Chain> _chains = new();

    /// <summary>The chain of each logged patch, oldest patch first.</summary>
    private readonly Queue<Chain> _order = new();
    private volatile bool _isUsed;
    private long _bytes;

    /// <summary>Returns whether the log has patches of a key. Takes no lock.</summary>
    public bool Contains(string group, in CacheKey key) => _isUsed && _chains.ContainsKey((group, key));

    /// <summary>Returns whether a patch fits in the log. Adding a larger one would only drop all others.</summary>
    public bool CanHold(in CacheKey key, int rangesLength) => GetBytes(key, rangesLength) <= maxBytes;

    /// <summary>Adds a patch that has given a key the version <paramref name="version"/>.</summary>
    public void Add(string group, in CacheKey key, in PeerPatch patch, ulong version)
    {
        using (_lock.Enter())
        {
            _isUsed = true;
            if (!_chains.TryGetValue((group, key), out Chain? chain) || chain.Version != patch.BaseVersion)
            {
                chain = new Chain((group, key.Copy()));
                _chains[chain.Id] = chain;
            }

            chain.Version = version;
            chain.Patches.AddLast(patch);
            _order.Enqueue(chain);
            _bytes += GetBytes(key, patch.Ranges.Length);
            while (_bytes > maxBytes) RemoveOldestLocked();
        }
    }

    /// <summary>Forgets the patches of a key whose value has been replaced.</summary>
    public void Forget(string group, in CacheKey key)
    {
        if (Contains(group, key)) _chains.TryRemove((group, key), out _);
    }

    /// <summary>Returns the patches to send to a member, oldest first, and records that they have been sent.</summary>
    /// <param name="group">The name of the key's group.</param>
    /// <param name="key">The key of the entry.</param>
    /// <param name="version">The entry's current version.</param>
    /// <param name="member">The name of the receiving member.</param>
    /// <param name="memberVersion">The version that the member has, or null to assume that nothing was lost.</param>
    /// <param name="maxPatchBytes">The total size beyond which older patches are omitted.</param>
    /// <returns>Null if no patch has resulted in <paramref name="version"/>.</returns>
    public PeerPatch[]? Take(
        string group, in CacheKey key, ulong version, string member, ulong? memberVersion, long maxPatchBytes)
    {
        using (_lock.Enter())
        {
            if (!_chains.TryGetValue((group, key), out Chain? chain) || chain.Version != version)
            {
                Forget(group, key);
                return null;
            }

            ulong since = memberVersion ?? chain.SentVersions.GetValueOrDefault(member);
            chain.SentVersions[member] = version;
            var patches = new Stack<PeerPatch>();
            for (LinkedListNode<PeerPatch>? node = chain.Patches.Last; node is not null; node = node.Previous)
            {
                maxPatchBytes -= node.Value.Bytes;
                if (node.Value.BaseVersion < since || maxPatchBytes < 0) break;
                patches.Push(node.Value);
            }

            return patches.ToArray();
        }
    }

    private static long GetBytes(in CacheKey key, int rangesLength) => BytesPerPatch + key.Bytes.Length + rangesLength;

    private void RemoveOldestLocked()
    {
        Chain chain = _order.Dequeue();
        _bytes -= GetBytes(chain.Id.Key, chain.Patches.First!.Value.Ranges.Length);
        chain.Patches.RemoveFirst();
        if (chain.Patches.Count == 0) _chains.TryRemove(KeyValuePair.Create(chain.Id, chain));
    }

    /// <summary>Consecutive patches of one key.</summary>
    private sealed class Chain((string Group, CacheKey Key) id)
    {
        public (string Group, CacheKey Key) Id => id;

        public LinkedList<PeerPatch> Patches { get; } = new();

        /// <summary>The version that results from the last patch.</summary>
        public ulong Version { get; set; }

        /// <summary>The latest version that has been sent to each member, by name.</summary>
        public Dictionary<string, ulong> SentVersions { get; } = new(StringComparer.Ordinal);
    }
}
