using Pinyon.Procedures;
using Pinyon.Transactions;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// The keys that a distributed transaction has written in one group. Only their owners know their state, so it is
/// fetched when a command lists keys.
/// </summary>
internal sealed class WrittenKeySet : IUncommittedKeys
{
    private readonly Dictionary<CacheKey, UncommittedKey> _keys = [];
    private readonly List<CacheKey> _changed = [];

    public bool IsCleared => false;

    public IEnumerable<UncommittedKey> WrittenKeys => _keys.Values;

    public UncommittedKey? FindWritten(ReadOnlyMemory<byte> key) =>
        _keys.TryGetValue(new CacheKey(key), out UncommittedKey written) ? written : null;

    public void MarkChanged(CacheKey[] keys) => _changed.AddRange(keys);

    /// <summary>Fetches the state of the keys that have changed since the last call.</summary>
    public async ValueTask RefreshAsync(Func<List<CacheKey>, Task<KeySnapshot[]>> readAsync)
    {
        foreach (KeySnapshot key in await readAsync(_changed))
        {
            _keys[key.Key] = new UncommittedKey(key.Key, key.IsStored, key.Entry?.Attributes.Type);
        }

        _changed.Clear();
    }
}
