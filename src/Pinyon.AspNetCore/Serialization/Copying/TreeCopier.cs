using System.Runtime.CompilerServices;
using System.Text.Json;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>Makes the deep copy of a value that JSON would make, without writing or parsing JSON.</summary>
/// <remarks>
/// The copier repeats the deserializer's steps: it calls the same constructors and setters, and creates the same
/// collections. That is possible only for a type whose JSON contract has nothing else, which
/// <see cref="CopierBuilder"/> decides once. The first copy of each value is checked by a <see cref="CopyCheck"/> for
/// what depends on the value. The copies of that copy need no check.
/// </remarks>
/// <param name="root">Copies the whole value.</param>
/// <param name="maxDepth">The deepest nesting of objects and collections that is copied.</param>
/// <param name="isLossless">Whether JSON writes and restores all state of the type and of its parts.</param>
internal sealed class TreeCopier<T>(PartCopier<T> root, int maxDepth, bool isLossless) : ValueCopier<T>
{
    /// <summary>Returns the copier for the values of JSON, or null if only JSON can copy the type.</summary>
    public static TreeCopier<T>? ForJson(JsonSerializerOptions options) =>
        Create(options, static (root, builder) => new(root, builder.MaxDepth, builder.IsLossless));

    /// <summary>
    /// Returns the copier for the values of another serializer, or null. That serializer may preserve references or set
    /// any field, so the type must be a single object, of which the JSON contract shows all fields.
    /// </summary>
    public static TreeCopier<T>? ForOtherSerializer(JsonSerializerOptions options) =>
        Create(options, static (root, builder) => builder.IsFlat ? new(root, maxDepth: 1, isLossless: false) : null);

    /// <summary>Copies an application's value, if that provably equals both the value and its copy by JSON.</summary>
    /// <param name="value">The value.</param>
    /// <param name="copy">The copy.</param>
    /// <param name="size">The estimated memory of the copy, in bytes.</param>
    /// <returns>False if there is no proof, so that only a comparison can tell.</returns>
    public bool TryCopyOriginal(T value, out T copy, out long size)
    {
        copy = default!;
        size = 0;
        return isLossless && TryCopy(value, new CopyCheck(maxDepth, isOriginal: true), out copy, out size);
    }

    /// <summary>Copies a value that the deserializer has returned.</summary>
    /// <inheritdoc cref="TryCopyOriginal" path="/param"/>
    /// <returns>False if the value has a part that only the deserializer can create.</returns>
    public bool TryCopyDeserialized(T value, out T copy, out long size) =>
        TryCopy(value, new CopyCheck(maxDepth, isOriginal: false), out copy, out size);

    /// <summary>Copies an unmodified copy that this class has made.</summary>
    public override T Copy(T held) => root.Copy(held, check: null);

    private static TreeCopier<T>? Create(
        JsonSerializerOptions options, Func<PartCopier<T>, CopierBuilder, TreeCopier<T>?> complete)
    {
        if (!RuntimeFeature.IsDynamicCodeSupported) return null;
        try
        {
            var builder = new CopierBuilder(options);
            return builder.BuildRoot(typeof(T)) is PartCopier<T> root ? complete(root, builder) : null;
        }
        catch (Exception)
        {
            return null; // The serializer reports an invalid contract when a value is written.
        }
    }

    private bool TryCopy(T value, CopyCheck check, out T copy, out long size)
    {
        try
        {
            copy = root.Copy(value, check);
        }
        catch (Exception)
        {
            // A constructor has thrown, or a collection was modified. The serializer decides what that means.
            copy = check.Fail<T>();
        }

        size = check.Size;
        return !check.HasFailed;
    }
}

/// <summary>Copies the values of one declared type within a tree.</summary>
internal abstract class PartCopier<T>
{
    /// <param name="value">The value, which may be null.</param>
    /// <param name="check">Checks and measures the value, or is null if that has been done.</param>
    /// <returns>The copy, which is incomplete if the check has failed.</returns>
    public abstract T Copy(T value, CopyCheck? check);
}
