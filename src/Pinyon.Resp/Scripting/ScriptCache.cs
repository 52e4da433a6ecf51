using System.Buffers;
using System.Collections.Concurrent;
using System.Text;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>The scripts that this node knows, by their SHA-1.</summary>
/// <remarks>
/// <para>
/// A script counts against the <see cref="FairShare"/> of each token that has added it. When a share or the cache is
/// full, the scripts that came from EVAL are evicted first, because their callers send the source again. Those that are
/// <see cref="Script.IsLoaded"/> follow. Within each kind, the least recently used script goes first. A token with a
/// full share loses its own scripts. In a full cache, the token that uses the most memory does.
/// </para>
/// <para>
/// A lookup takes no lock, so it only marks the script. Eviction moves a marked script to its new place in the queue.
/// </para>
/// </remarks>
internal sealed class ScriptCache(long maxBytes)
{
    /// <summary>The number of hexadecimal digits in a SHA-1.</summary>
    public const int ShaLength = 40;

    private const int BytesPerScript = 256;

    private readonly ConcurrentDictionary<string, Script> _scripts = new(StringComparer.Ordinal);
    private readonly Dictionary<ulong, PriorityQueue<Script, (bool IsLoaded, long LastUsedAt)>> _scriptsByToken = [];
    private readonly HashSet<(Script Script, ulong TokenId)> _loads = [];
    private readonly MemoryBudget _budget = new(maxBytes);
    private readonly OrderedLock _lock = new(LockRank.Scripts);

    /// <summary>The logical time, which advances with each added script.</summary>
    private long _now;

    public int Count => _scripts.Count;

    /// <summary>Returns the script that a client names by its SHA-1. From then on, it counts as loaded.</summary>
    public Script? Find(ReadOnlySpan<byte> sha) => MarkUsed(Lookup(sha), isLoaded: true);

    public Script? FindBySource(ReadOnlySpan<byte> source) =>
        MarkUsed(_scripts.GetValueOrDefault(Script.ComputeSha(source)), isLoaded: false);

    /// <summary>Returns the script of a call that another member has forwarded with its source.</summary>
    public Script GetOrAdd(ReadOnlySpan<byte> sha, ReadOnlySpan<byte> source, ulong tokenId) =>
        MarkUsed(Lookup(sha), isLoaded: false) ?? Add(source, tokenId, isLoaded: false);

    public Script Add(ReadOnlySpan<byte> source, ulong tokenId, bool isLoaded) =>
        Add(FindBySource(source) ?? new Script(source.ToArray()), tokenId, isLoaded);

    public Script Add(Script script, ulong tokenId, bool isLoaded)
    {
        using (_lock.Enter())
        {
            script = _scripts.GetOrAdd(script.Sha, script);
            _now++;
            MarkUsed(script, isLoaded);
            if (!_loads.Add((script, tokenId))) return script;
            _scriptsByToken.TryAdd(tokenId, new());
            long bytes = BytesPerScript + script.Source.Length;
            while (!_budget.GetShare(tokenId).TryReserve(bytes))
            {
                bool isCacheFull = _budget.UsedBytes + bytes > maxBytes;
                Evict(isCacheFull ? ChooseTokenToEvict() : tokenId);
            }

            _scriptsByToken[tokenId].Enqueue(script, GetRank(script));
            return script;
        }
    }

    /// <summary>Returns the scripts of each token: the loaded ones first, and each kind by its last use.</summary>
    public (Script Script, ulong TokenId)[] ToArray()
    {
        using (_lock.Enter())
        {
            return [.. _loads.OrderBy(static load => (!load.Script.IsLoaded, load.Script.LastUsedAt))];
        }
    }

    public void Clear()
    {
        using (_lock.Enter())
        {
            foreach ((_, ulong tokenId) in ToArray()) Evict(tokenId);
        }
    }

    private static (bool IsLoaded, long LastUsedAt) GetRank(Script script) => (script.IsLoaded, script.LastUsedAt);

    private Script? Lookup(ReadOnlySpan<byte> sha)
    {
        if (sha.Length != ShaLength) return null;
        Span<char> digits = stackalloc char[ShaLength];
        if (Ascii.ToLower(sha, digits, out _) is not OperationStatus.Done) return null;
        return _scripts.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(digits, out Script? found) ? found : null;
    }

    // Writes only what has changed, because all threads read a busy script.
    private Script? MarkUsed(Script? script, bool isLoaded)
    {
        if (script is null) return null;
        if (isLoaded && !script.IsLoaded) script.IsLoaded = true;
        if (script.LastUsedAt != _now) script.LastUsedAt = _now;
        return script;
    }

    private ulong ChooseTokenToEvict() =>
        _scriptsByToken.Keys.MaxBy(id => (FindVictim(id) is { IsLoaded: false }, _budget.GetShare(id).UsedBytes));

    // Brings the script that a token loses next to the head of its queue. Returns null if the token has no script.
    private Script? FindVictim(ulong tokenId)
    {
        var queue = _scriptsByToken[tokenId];
        while (queue.TryPeek(out Script? script, out var queuedRank))
        {
            if (queuedRank == GetRank(script)) return script;
            queue.DequeueEnqueue(script, GetRank(script));
        }

        return null;
    }

    private void Evict(ulong tokenId)
    {
        FindVictim(tokenId);
        Script victim = _scriptsByToken[tokenId].Dequeue();
        _loads.Remove((victim, tokenId));
        _budget.GetShare(tokenId).Release(BytesPerScript + victim.Source.Length);
        if (!_scriptsByToken.Keys.Any(id => _loads.Contains((victim, id)))) _scripts.TryRemove(victim.Sha, out _);
    }
}
