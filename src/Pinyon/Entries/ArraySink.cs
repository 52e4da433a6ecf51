using Pinyon.FrontEnds;

namespace Pinyon.Entries;

/// <summary>Receives a value of any data type into a new array.</summary>
internal struct ArraySink : IValueSink
{
    private byte[]? _bytes;

    public static bool AcceptsAllTypes => true;

    /// <summary>The value, after a successful read.</summary>
    public ReadOnlyMemory<byte> Value { get; private set; }

    public Span<byte> Reserve(int length) => _bytes = GC.AllocateUninitializedArray<byte>(length);

    public void Commit(scoped ReadOnlySpan<byte> value) => Value = _bytes.AsMemory(^value.Length..);
}
