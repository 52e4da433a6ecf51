using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.L1;

/// <summary>Hashes a value tuple whose parts are keys that <see cref="L1Key"/> allows, without boxing them.</summary>
/// <remarks>A tuple's own hash code folds a long or a GUID without a seed, so clients could cause collisions.</remarks>
internal static class TupleHash<TTuple>
{
    /// <summary>Returns the hash of a tuple. Null if the runtime cannot compile code, as with native AOT.</summary>
    public static readonly Func<TTuple, uint>? Compute = Compile();

    [UnconditionalSuppressMessage("Trimming", "IL2090", Justification = "A tuple's own methods use all its fields.")]
    [UnconditionalSuppressMessage("Trimming", "IL2060", Justification = "The type parameter has no annotation.")]
    private static Func<TTuple, uint>? Compile()
    {
        if (!RuntimeFeature.IsDynamicCodeSupported) return null;
        if (!typeof(TTuple).IsValueType) return null;

        MethodInfo add = new Func<uint, int, uint>(Add).Method.GetGenericMethodDefinition();
        ParameterExpression tuple = Expression.Parameter(typeof(TTuple));
        Expression hash = Expression.Constant(0u);
        foreach (FieldInfo part in typeof(TTuple).GetFields())
        {
            hash = Expression.Call(add.MakeGenericMethod(part.FieldType), hash, Expression.Field(tuple, part));
        }

        return Expression.Lambda<Func<TTuple, uint>>(hash, tuple).Compile();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint Add<TPart>(uint hash, TPart part) => BitOperations.RotateLeft(hash, 5) + L1Key.Of(in part).Hash;
}
