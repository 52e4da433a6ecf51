using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.AspNetCore.Serialization;
using Pinyon.AspNetCore.Serialization.Copying;

namespace Pinyon.AspNetCore.L1;

/// <summary>The form in which an L1 entry holds its value, so that no caller sees another caller's changes.</summary>
/// <param name="Value">The object, unless the value is held as bytes.</param>
/// <param name="Size">The bytes that the value counts towards the size limit of the L1 cache.</param>
internal readonly record struct L1Value<T>(T Value, long Size)
{
    /// <summary>The most bytes of a message's headers that an entry retains, to avoid copying its value.</summary>
    private const int MaxUnusedBytes = 128;

    /// <summary>Makes each caller's object, or is null if all callers share <see cref="Value"/>.</summary>
    public ValueCopier<T>? Copier { get; private init; }

    /// <summary>Holds an object that all callers share.</summary>
    public static L1Value<T> Share(T value, long size) => new(value, size);

    /// <summary>Holds a checked copy, which no caller has, and of which each caller receives a copy.</summary>
    public static L1Value<T> Copy(TreeCopier<T> copier, T tree, long size) => new(tree, size) { Copier = copier };

    /// <summary>Holds bytes that are deserialized for each caller.</summary>
    public static L1Value<T> Deserialize(ValueCodec<T> codec, ReadOnlyMemory<byte> bytes) => new(default!, bytes.Length)
    {
        Copier = new Deserializer(codec, IsPartOfLargerBuffer(bytes) ? bytes.ToArray() : bytes),
    };

    /// <summary>Holds a value that was just deserialized, and that a caller may have, in its cheapest form.</summary>
    public static L1Value<T> OfDeserialized(ValueCodec<T> codec, T value, ReadOnlyMemory<byte> bytes, bool mayCopy)
    {
        if (codec.IsImmutable(value)) return Share(value, bytes.Length);
        return mayCopy && codec.Copier is { } copier && copier.TryCopyDeserialized(value, out T tree, out long size)
            ? Copy(copier, tree, size)
            : Deserialize(codec, bytes);
    }

    /// <summary>
    /// Holds a value that has no equal serialized form. An immutable value is shared. Of any other value, each caller
    /// receives a copy of the fields as they are now. This method never throws. The only code of the value that it may
    /// run is a static constructor, and the <c>GetHashCode</c> and <c>Equals</c> of a hash table's keys.
    /// </summary>
    /// <param name="value">The value, which the caller may keep and modify.</param>
    /// <param name="maxBytes">The most memory that the held value may take.</param>
    /// <param name="held">The held value.</param>
    /// <param name="obstacle">A sentence that says why the value cannot be held, and how to fix that.</param>
    public static bool TryHoldLocal(
        T value, long maxBytes, out L1Value<T> held, [NotNullWhen(false)] out string? obstacle)
    {
        held = Share(value, Unsafe.SizeOf<T>());
        obstacle = null;
        if (value is null || !RuntimeHelpers.IsReferenceOrContainsReferences<T>()) return true;
        try
        {
            var builder = new SnapshotBuilder(maxBytes);
            held = builder.Build(value, typeof(T).IsValueType) is { } snapshot
                ? new(default!, builder.Size) { Copier = new SnapshotCopier(snapshot) }
                : Share(value, builder.Size);
            return true;
        }
        catch (Exception error)
        {
            held = default;
            obstacle = error is LossyValueException
                ? error.Message
                : $"Copying the value has failed, so cache a projection of it instead: {error.Message}";
            return false;
        }
    }

    /// <summary>Returns the value for one caller, copying it if the type is mutable.</summary>
    public T Read() => Copier is null ? Value : Copier.Copy(Value);

    /// <summary>Gets the value for one caller, copying it if the type is mutable.</summary>
    /// <returns>False if making the copy threw an exception.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out T value)
    {
        value = Value;
        return Copier is null || Copier.TryCopy(ref value);
    }

    /// <summary>
    /// Returns whether retaining <paramref name="bytes"/> would also retain memory that the entry's size does not
    /// count, such as the other values of a reply to a batch.
    /// </summary>
    private static bool IsPartOfLargerBuffer(ReadOnlyMemory<byte> bytes) =>
        !MemoryMarshal.TryGetArray(bytes, out ArraySegment<byte> part)
        || part.Array!.Length - part.Count > MaxUnusedBytes;

    private sealed class SnapshotCopier(GraphSnapshot snapshot) : ValueCopier<T>
    {
        public override T Copy(T held) => (T)snapshot.Copy();
    }

    private sealed class Deserializer(ValueCodec<T> codec, ReadOnlyMemory<byte> bytes) : ValueCopier<T>
    {
        public override T Copy(T held) => codec.Read(bytes);
    }
}
