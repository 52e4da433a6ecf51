using System.Collections.Concurrent;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>The scripts that this node knows, by their SHA-1. When the cache is full, the oldest are removed.</summary>
internal sealed class ScriptCache(long maxBytes)
{
    private const int BytesPerScript = 256;

    private readonly ConcurrentDictionary<string, Script> _scripts = new(StringComparer.OrdinalIgnoreCase);
    private readonly Queue<Script> _order = [];
    private readonly Lock _lock = new();
    private long _bytes;

    public Script? Find(string sha) => _scripts.GetValueOrDefault(sha);

    /// <summary>Returns the cached script with the given source, or a new one that is not cached yet.</summary>
    public Script FindOrCreate(ReadOnlySpan<byte> source) =>
        Find(Script.ComputeSha(source)) ?? new Script(source.ToArray());

    public Script Add(ReadOnlySpan<byte> source) => Add(FindOrCreate(source));

    public Script Add(Script script)
    {
        lock (_lock)
        {
            if (!_scripts.TryAdd(script.Sha, script)) return script;
            _order.Enqueue(script);
            _bytes += BytesPerScript + script.Source.Length;
            while (_bytes > maxBytes && _order.TryDequeue(out Script? oldest))
            {
                _scripts.TryRemove(oldest.Sha, out _);
                _bytes -= BytesPerScript + oldest.Source.Length;
            }
        }

        return script;
    }

    public void Clear()
    {
        lock (_lock)
        {
            _scripts.Clear();
            _order.Clear();
            _bytes = 0;
        }
    }
}
