using System.Buffers;
using System.Collections;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using Pinyon.AspNetCore.Serialization.Copying;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>
/// Serializes and deserializes the cached values of one type. Exceptions from the underlying serializer propagate to
/// the caller.
/// </summary>
/// <param name="formatName">The name of the serialization format. It must be the same in every process.</param>
/// <param name="author">The name of the application if it reads no entries of others, and otherwise null.</param>
/// <param name="write">Serializes a value to a buffer writer.</param>
/// <param name="read">Deserializes a value from bytes.</param>
internal sealed class ValueCodec<T>(
    string formatName, string? author, Action<T, IBufferWriter<byte>> write, Func<ReadOnlyMemory<byte>, T> read)
{
    private readonly bool _isAlwaysImmutable =
        !RuntimeHelpers.IsReferenceOrContainsReferences<T>() || ImmutabilityChecker.IsAlwaysImmutable(typeof(T));

    private readonly uint _sharedTypeId = TypeIdentifier.GetId(typeof(T));

    private ComparedType? _plan;

    /// <summary>
    /// The hash of the format name. It is stored in each payload's header, so that a reader can detect a value that
    /// another serializer wrote.
    /// </summary>
    public uint FormatId { get; } = (uint)StableHash.Of(Encoding.UTF8.GetBytes(formatName));

    /// <summary>The ID of <typeparamref name="T"/> that this application writes.</summary>
    public uint TypeId { get; } = TypeIdentifier.GetId(typeof(T), author);

    /// <summary>Whether deserializing a serialized value is known to produce an equal value.</summary>
    public bool IsLossless { get; init; }

    /// <summary>Whether the values are serialized by Pinyon's JSON serializer.</summary>
    public bool IsJson => JsonOptions is not null;

    /// <summary>Creates the <see cref="Copier"/> on its first use, because that compiles code.</summary>
    public Lazy<TreeCopier<T>?>? LazyCopier { private get; init; }

    /// <summary>Copies values without the serializer, or is null if only the serializer can copy them.</summary>
    public TreeCopier<T>? Copier => LazyCopier?.Value;

    /// <summary>Whether copies are compared. Strings and byte arrays that are stored as they are need not be.</summary>
    public bool ComparesCopies { get; init; }

    /// <summary>The options of the JSON serializer, or null for another serializer.</summary>
    public JsonSerializerOptions? JsonOptions { get; init; }

    /// <summary>Decides which members hold data, or is null if the application has no data model.</summary>
    public IDataModel? DataModel { get; init; }

    /// <summary>The serialized members of <typeparamref name="T"/>, which an entry can record.</summary>
    public TypeShape Shape => field ??= TypeShape.Of(typeof(T), JsonOptions);

    /// <summary>Whether the type is the one in which Blazor's <c>CacheView</c> caches its rendered content.</summary>
    /// <remarks>Its serializer omits a size that readers do not need, so its copies are not compared.</remarks>
    public static bool IsBlazorView { get; } =
        typeof(T).Name is "SerializedRenderFragment" && typeof(T).IsInNamespace("Microsoft.AspNetCore.Components");

    /// <summary>Returns true if no part of a value can be changed, so that callers can share the value.</summary>
    public bool IsImmutable(T value) => _isAlwaysImmutable || ImmutabilityChecker.IsImmutable(value);

    /// <summary>Runs a lazy sequence, so that the serializer, the comparison and the caller share its items.</summary>
    /// <returns>The items of a lazy sequence, or any other value unchanged.</returns>
    public T Materialize(T value)
    {
        bool mayBeLazy = typeof(T).IsInterface && value is IEnumerable and not ICollection;
        return mayBeLazy && ComparesCopies ? (T)LazySequence.Materialize(value!, GetPlan()) : value;
    }

    /// <summary>Returns a copy that is known to equal a value and its serialized form, or else the loss.</summary>
    public CheckedCopy<T> Copy(T value, ReadOnlyMemory<byte> bytes) =>
        Copier is { } copier && copier.TryCopyOriginal(value, out T copy, out _) ? new(copy) : Compare(value, bytes);

    /// <summary>Deserializes the bytes of a value, and compares the copy with the value.</summary>
    public CheckedCopy<T> Compare(T value, ReadOnlyMemory<byte> bytes)
    {
        if (!ComparesCopies) return new(read(bytes));
        try
        {
            T copy = read(bytes);
            ComparedType plan = GetPlan();
            var comparison = new GraphComparison(plan, bytes);
            if (comparison.FindLostPart(value, copy) is not { } part)
            {
                return new(copy) { IsOriginalConsumed = comparison.HasConsumedSequence };
            }

            string? sequence = comparison.ExhaustedSequence?.Name ?? LazySequence.FindExhausted(value, copy, plan);
            return sequence is null ? Lost(part) : Exhausted(sequence);
        }
        catch (Exception exception)
        {
            return FindExhaustion(value) ?? Unreadable(exception);
        }
    }

    /// <summary>Returns the loss if a failed serialization may have exhausted a sequence in the value.</summary>
    public CheckedCopy<T>? FindExhaustion(T value)
    {
        try
        {
            if (!ComparesCopies) return null;
            return LazySequence.FindExhausted(value, copy: null, GetPlan()) is { } name ? Exhausted(name) : null;
        }
        catch (Exception)
        {
            return null; // The serializer could not read that part of the value either.
        }
    }

    public void Write(T value, IBufferWriter<byte> target) => write(value, target);

    public ReadOnlyMemory<byte> ToBytes(T value)
    {
        using var buffer = new PooledBuffer();
        write(value, buffer);
        return buffer.WrittenSpan.ToArray();
    }

    public T Read(ReadOnlyMemory<byte> bytes) => read(bytes);

    /// <summary>Returns true if a stored value can be read as <typeparamref name="T"/>.</summary>
    /// <param name="typeId">The type ID that was stored with the value.</param>
    /// <param name="contentType">The content type, which may have a <see cref="TypeShape"/>.</param>
    /// <param name="bytes">The serialized value.</param>
    public bool CanRead(uint typeId, string? contentType, ReadOnlyMemory<byte> bytes)
    {
        bool isOwnType = IsOwnType(typeId);
        bool mayHaveMoved = author is null && TypeIdentifier.HaveSameSimpleName(typeId, TypeId);
        if (!isOwnType && !mayHaveMoved) return false;
        if (TypeShape.IsAnyIn(contentType)) return Shape.IsIn(contentType);
        return isOwnType || HasSameContent(bytes);
    }

    /// <summary>Returns true for the ID of <typeparamref name="T"/>, unless it names another application.</summary>
    public bool IsOwnType(uint typeId) => typeId == TypeId || typeId == _sharedTypeId;

    private static CheckedCopy<T> Exhausted(string sequence) => new(default!)
    {
        IsOriginalConsumed = true,
        Loss = $"Serializing a value of {typeof(T)} has exhausted the lazy sequence in {sequence}, and no copy is "
            + "known to be equal. Call ToList on the sequence before you cache the value.",
    };

    // A plan leaves out references, so it is made again when another model becomes known.
    private ComparedType GetPlan()
    {
        MappedMembers members = DataModel?.GetMappedMembers() ?? MappedMembers.None;
        if (_plan is { } plan && plan.Detector.MappedMembers == members) return plan;
        return _plan = new LossDetector(JsonOptions, members).Describe(typeof(T));
    }

    private CheckedCopy<T> Lost(LostPart part) => new(default!)
    {
        Loss = $"A value of {typeof(T)} would lose data in the cache, because its copy lacks {part.Name}. "
            + part.GetRemedy(IsJson),
    };

    // The exception names the type that cannot be created, but not its kind.
    private CheckedCopy<T> Unreadable(Exception exception)
    {
        string remedy = IsJson
            ? "JSON needs a constructor that it can call, such as one with [JsonConstructor]. An abstract class needs "
                + "[JsonDerivedType] or [JsonPolymorphic], and a union of several objects needs [JsonUnion] with a "
                + "classifier."
            : "Cache another type, or register a serializer that can read this one.";
        return new(default!)
        {
            Loss = $"The serializer cannot restore a value of {typeof(T)}: {exception.Message} {remedy}",
        };
    }

    // Tells a type that has moved to another namespace from an unrelated type with the same name, for an entry without
    // a shape. Reads the value and writes it again, which must change nothing but the order of JSON properties.
    private bool HasSameContent(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            ReadOnlySpan<byte> rewritten = ToBytes(read(bytes)).Span;
            return rewritten.SequenceEqual(bytes.Span)
                || (IsJson && JsonElement.DeepEquals(JsonElement.Parse(rewritten), JsonElement.Parse(bytes.Span)));
        }
        catch (Exception)
        {
            return false; // The serializer rejects the value, so it has another type.
        }
    }
}

/// <summary>The deserialized copy of a value that was just serialized.</summary>
/// <param name="Value">The copy, which is valid only if there is no <see cref="Loss"/>.</param>
internal readonly record struct CheckedCopy<T>(T Value)
{
    /// <summary>The cause and the fix if the copy differs from the original, and otherwise null.</summary>
    public string? Loss { get; init; }

    /// <summary>
    /// Whether serialization has consumed a lazy sequence of the original. The caller must then receive the copy, or an
    /// error if there is a <see cref="Loss"/>.
    /// </summary>
    public bool IsOriginalConsumed { get; init; }
}
