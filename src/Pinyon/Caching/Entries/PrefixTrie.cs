namespace Pinyon.Entries;

/// <summary>
/// An immutable radix tree that maps key prefixes to invalidation watermarks: the versions up to which the keys with
/// those prefixes count as removed.
/// </summary>
/// <remarks>
/// Each node is the tree of the prefixes that start with the node's own prefix. A lookup follows one path, so its cost
/// depends on the key and not on the number of prefixes. A change copies only the nodes on its path.
/// </remarks>
internal sealed class PrefixTrie
{
    /// <summary>The estimated memory of one watermark's nodes, in bytes, not counting their prefixes.</summary>
    private const int BytesPerWatermark = 160;

    private readonly byte[] _prefix;

    /// <summary>The watermark of this node's prefix, or 0 if the node only joins its children.</summary>
    private readonly ulong _version;

    /// <summary>The highest watermark in this tree.</summary>
    private readonly ulong _highestVersion;

    private readonly PrefixTrie[] _children;

    /// <summary>For each child, the byte of the child's prefix that follows this node's prefix.</summary>
    private readonly byte[] _nextBytes;

    private PrefixTrie(byte[] prefix, ulong version, PrefixTrie[] children)
    {
        _prefix = prefix;
        _version = version;
        _highestVersion = version;
        _children = children;
        _nextBytes = children.Length == 0 ? [] : new byte[children.Length];
        if (version != 0)
        {
            // Count the prefix twice, because each watermark can add one node that only joins its children.
            Bytes = BytesPerWatermark + (2 * prefix.Length);
            Count = 1;
        }

        for (int i = 0; i < children.Length; i++)
        {
            _nextBytes[i] = children[i]._prefix[prefix.Length];
            _highestVersion = Math.Max(_highestVersion, children[i]._highestVersion);
            Bytes += children[i].Bytes;
            Count += children[i].Count;
        }
    }

    public static PrefixTrie Empty { get; } = new([], 0, []);

    /// <summary>The number of watermarks.</summary>
    public int Count { get; }

    /// <summary>The estimated memory of the tree, in bytes.</summary>
    public int Bytes { get; }

    /// <summary>
    /// Returns whether a prefix of <paramref name="key"/> has a watermark of at least <paramref name="version"/>.
    /// </summary>
    public bool Covers(ReadOnlySpan<byte> key, ulong version)
    {
        PrefixTrie node = this;
        while (version <= node._highestVersion && key.StartsWith(node._prefix))
        {
            if (version <= node._version) return true;
            int index = node.IndexOfChild(key);
            if (index < 0) return false;
            node = node._children[index];
        }

        return false;
    }

    /// <summary>
    /// Returns a tree in which the watermark of <paramref name="prefix"/> is at least <paramref name="version"/>.
    /// </summary>
    public PrefixTrie With(ReadOnlySpan<byte> prefix, ulong version)
    {
        int common = prefix.CommonPrefixLength(_prefix);
        if (common < _prefix.Length) return new PrefixTrie(_prefix[..common], 0, [this]).With(prefix, version);
        if (common == prefix.Length) return new(_prefix, Math.Max(_version, version), _children);

        int index = IndexOfChild(prefix);
        if (index < 0) return new(_prefix, _version, [.. _children, new PrefixTrie(prefix.ToArray(), version, [])]);

        PrefixTrie[] children = [.. _children];
        children[index] = children[index].With(prefix, version);
        return new(_prefix, _version, children);
    }

    /// <summary>Returns a tree with only the watermarks whose versions match <paramref name="predicate"/>.</summary>
    public PrefixTrie Where(Predicate<ulong> predicate)
    {
        List<PrefixTrie> children = [];
        foreach (PrefixTrie child in _children)
        {
            if (child.Where(predicate) is { Count: > 0 } remaining) children.Add(remaining);
        }

        ulong version = predicate(_version) ? _version : 0;
        bool isRedundant = version == 0 && children.Count == 1 && _prefix.Length > 0;
        return isRedundant ? children[0] : new(_prefix, version, [.. children]);
    }

    /// <summary>
    /// Returns a tree in which each small subtree is replaced by one watermark: the subtree's highest version, for the
    /// common prefix of the subtree. The result covers every key and version that this tree covers. The empty prefix
    /// never gets a watermark.
    /// </summary>
    /// <param name="maxShare">
    /// The largest share of all keys that a replaced subtree may cover, from 0 to 1. Shares are estimated by assuming
    /// that the keys of a node are divided equally among its children.
    /// </param>
    public PrefixTrie Collapse(double maxShare)
    {
        if (maxShare >= 1 && _prefix.Length > 0) return new(_prefix, _highestVersion, []);

        var children = new PrefixTrie[_children.Length];
        for (int i = 0; i < children.Length; i++) children[i] = _children[i].Collapse(maxShare * children.Length);
        return new(_prefix, _version, children);
    }

    /// <summary>Returns the watermarks as pairs of prefix and version. Do not modify the prefixes.</summary>
    public IEnumerable<KeyValuePair<byte[], ulong>> GetWatermarks()
    {
        Stack<PrefixTrie> pending = new([this]);
        while (pending.TryPop(out PrefixTrie? node))
        {
            if (node._version != 0) yield return new(node._prefix, node._version);
            foreach (PrefixTrie child in node._children) pending.Push(child);
        }
    }

    private int IndexOfChild(ReadOnlySpan<byte> key) =>
        key.Length > _prefix.Length ? _nextBytes.AsSpan().IndexOf(key[_prefix.Length]) : -1;
}
