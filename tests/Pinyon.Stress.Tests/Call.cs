using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Stress.Tests;

/// <summary>One get or set. It supplies the arguments for a route, and applies the caller's mishap to them.</summary>
/// <param name="keys">The keys, which are distinct.</param>
/// <param name="node">The number of the application or server that receives the call.</param>
/// <param name="mishap">What goes wrong in this call, or null.</param>
/// <param name="random">The caller's random numbers.</param>
[SuppressMessage("Design", "CA1001", Justification = "Another thread may still cancel the source after the call.")]
internal sealed class Call(TrackedKey[] keys, int node, Mishap? mishap, Random random)
{
    private const int MaxAccessesUntilThrow = 3;

    private readonly List<byte[]> _buffers = [];
    private readonly List<ThrowingMemory> _throwingKeys = [];
    private readonly CancellationTokenSource? _cancellation =
        mishap is Mishap.Cancel or Mishap.Overwrite ? new() : null;

    public TrackedKey[] Keys => keys;

    /// <summary>The key of a call with one key.</summary>
    public TrackedKey Key => keys[0];

    public int Node => node;

    public bool Blocks => mishap is Mishap.Block;

    public bool Computes => mishap is Mishap.Compute;

    public CancellationToken Token => _cancellation?.Token ?? CancellationToken.None;

    /// <summary>Returns true in one of <paramref name="cases"/> calls, to choose a method of a route.</summary>
    public bool IsOneIn(int cases) => random.Next(cases) == 0;

    public CacheKey CreateKey(TrackedKey key)
    {
        if (!Throws()) return key.Key;
        var memory = new ThrowingMemory(key.Name, key.Key.Bytes.ToArray());
        var throwing = new CacheKey(memory.Memory);
        memory.ThrowAt(random.Next(1, MaxAccessesUntilThrow + 1));
        _throwingKeys.Add(memory);
        return throwing;
    }

    public ReadOnlyMemory<byte> CreateValue(TrackedKey key)
    {
        byte[] value = Own(key.CreateValue());
        if (!Throws()) return value;
        var memory = new ThrowingMemory(key.Name, value);
        memory.ThrowAt(random.Next(1, MaxAccessesUntilThrow + 1));
        return memory.Memory;
    }

    public LimitedWriter CreateWriter() => new(Key.Name, maxBytes: Throws() ? 1 << random.Next(18) : int.MaxValue);

    /// <summary>Records an array that belongs to the caller once the call has ended.</summary>
    [return: NotNullIfNotNull(nameof(array))]
    public byte[]? Own(byte[]? array)
    {
        if (array is not null) _buffers.Add(array);
        return array;
    }

    /// <summary>Cancels or blocks on an operation that has just started, or returns it unchanged.</summary>
    public ValueTask<T> WaitAsync<T>(ValueTask<T> started)
    {
        OnStarted();
        return Blocks ? new(started.Result) : started;
    }

    /// <inheritdoc cref="WaitAsync{T}"/>
    public ValueTask WaitAsync(ValueTask started)
    {
        OnStarted();
        if (!Blocks) return started;
        started.GetAwaiter().GetResult();
        return default;
    }

    public void ComputeForOneTimeSlice() =>
        Delays.Compute(TimeSpan.FromMilliseconds(TimeSlice.Milliseconds * (0.5 + random.NextDouble())));

    /// <summary>Overwrites the arrays that the call has passed or received.</summary>
    public void OverwriteBuffers() => _buffers.ForEach(static buffer => Array.Fill(buffer, (byte)0xEE));

    private bool Throws() => mishap is Mishap.Throw && IsOneIn(keys.Length);

    private void OnStarted()
    {
        // The cache may keep a key, whose memory must then stay readable.
        _throwingKeys.ForEach(static key => key.StopThrowing());
        if (_cancellation is null) return;
        switch (random.Next(3))
        {
            case 0: _cancellation.Cancel(); break;
            case 1: _ = _cancellation.CancelAsync(); break;
            default: _cancellation.CancelAfter(TimeSpan.FromMilliseconds(1)); break;
        }
    }
}
