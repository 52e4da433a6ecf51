using System.Buffers;

namespace Pinyon.TestKit;

/// <summary>Imitates a failed allocation or a disposed buffer in a call for one key.</summary>
internal sealed class InjectedException(string key) : Exception(Describe(key))
{
    public static string Describe(string key) => $"The test has thrown this exception for {key}.";
}

/// <summary>The memory of a key or value, which throws once, at a chosen access.</summary>
internal sealed class ThrowingMemory(string key, byte[] bytes) : MemoryManager<byte>
{
    private int _accessesUntilThrow;

    public override Memory<byte> Memory => CreateMemory(bytes.Length);

    /// <summary>Lets the access with this number throw, counting from 1.</summary>
    public void ThrowAt(int access) => Volatile.Write(ref _accessesUntilThrow, access);

    public void StopThrowing() => Volatile.Write(ref _accessesUntilThrow, 0);

    public override Span<byte> GetSpan() =>
        Interlocked.Decrement(ref _accessesUntilThrow) == 0 ? throw new InjectedException(key) : bytes;

    public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

    public override void Unpin() => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
    }
}
