using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>The scripts that this node knows, by their SHA-1.</summary>
/// <remarks>
/// A script counts against the <see cref="FairShare"/> of each token that has loaded it. When a share or the cache is
/// full, the token that uses the most memory loses its oldest scripts.
/// </remarks>
internal sealed class ScriptCache(long maxBytes)
{
    /// <summary>The number of hexadecimal digits in a SHA-1.</summary>
    public const int ShaLength = 40;

    private const int BytesPerScript = 256;

    private readonly ConcurrentDictionary<string, Script> _scripts = new(StringComparer.Ordinal);
    private readonly Dictionary<ulong, Queue<Script>> _scriptsByToken = [];
    private readonly HashSet<(Script Script, ulong TokenId)> _loads = [];
    private readonly MemoryBudget _budget = new(maxBytes);
    private readonly Lock _lock = new();

    public int Count => _scripts.Count;

    public Script? Find(ReadOnlySpan<byte> sha)
    {
        if (sha.Length != ShaLength) return null;
        Span<char> digits = stackalloc char[ShaLength];
        if (Ascii.ToLower(sha, digits, out _) is not OperationStatus.Done) return null;
        return _scripts.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(digits, out Script? found) ? found : null;
    }

    public Script? FindBySource(ReadOnlySpan<byte> source) => _scripts.GetValueOrDefault(Script.ComputeSha(source));

    public Script Add(ReadOnlySpan<byte> source, ulong tokenId) =>
        Add(FindBySource(source) ?? new Script(source.ToArray()), tokenId);

    public Script Add(Script script, ulong tokenId)
    {
        lock (_lock)
        {
            script = _scripts.GetOrAdd(script.Sha, script);
            if (!_loads.Add((script, tokenId))) return script;
            _scriptsByToken.TryAdd(tokenId, []);
            while (!_budget.GetShare(tokenId).TryReserve(BytesPerScript + script.Source.Length))
            {
                RemoveOldest(_scriptsByToken.Keys.MaxBy(id => _budget.GetShare(id).UsedBytes));
            }

            _scriptsByToken[tokenId].Enqueue(script);
            return script;
        }
    }

    /// <summary>Returns the scripts of each token, oldest first.</summary>
    public (Script Script, ulong TokenId)[] ToArray()
    {
        lock (_lock) return [.. _scriptsByToken.SelectMany(static each => each.Value.Select(one => (one, each.Key)))];
    }

    public void Clear()
    {
        lock (_lock)
        {
            foreach ((_, ulong tokenId) in ToArray()) RemoveOldest(tokenId);
        }
    }

    private void RemoveOldest(ulong tokenId)
    {
        Script oldest = _scriptsByToken[tokenId].Dequeue();
        _loads.Remove((oldest, tokenId));
        _budget.GetShare(tokenId).Release(BytesPerScript + oldest.Source.Length);
        if (!_scriptsByToken.Keys.Any(id => _loads.Contains((oldest, id)))) _scripts.TryRemove(oldest.Sha, out _);
    }
}
