using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>An <see cref="ObjectCopier{T}"/> of any type.</summary>
internal interface IObjectCopier
{
    /// <summary>Compiles the copier. It exists before that, so that a type can contain itself.</summary>
    /// <param name="layout">The constructor and the members.</param>
    /// <param name="parts">The <see cref="PartCopier{T}"/> for the type of each member.</param>
    void Compile(ObjectLayout layout, IReadOnlyDictionary<Type, object> parts);
}

/// <summary>Copies a class or a struct with a method that is compiled from its <see cref="ObjectLayout"/>.</summary>
[RequiresDynamicCode("Compiles an expression tree.")]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "PartCopier.Copy is also called directly.")]
internal sealed class ObjectCopier<T> : PartCopier<T>, IObjectCopier
{
    // For a record Line(string Name, Product Product) with a property Tags, the compiled method is:
    //
    //   copy = new Line(
    //       check is null ? value.Name : strings.Copy(value.Name, check), products.Copy(value.Product, check));
    //   copy.Tags = lists.Copy(value.Tags, check);
    //   return copy;

    private Func<T, CopyCheck?, T> _copy = null!;
    private long _bytes;

    public override T Copy(T value, CopyCheck? check)
    {
        if (value is null) return value;
        if (check is null) return _copy(value, null);
        if (!check.TryEnter(typeof(T).IsValueType || value.GetType() == typeof(T), _bytes)) return default!;

        T copy = _copy(value, check);
        check.Leave();
        return copy;
    }

    public void Compile(ObjectLayout layout, IReadOnlyDictionary<Type, object> parts)
    {
        ParameterExpression value = Expression.Parameter(typeof(T));
        ParameterExpression check = Expression.Parameter(typeof(CopyCheck));
        ParameterExpression copy = Expression.Variable(typeof(T));
        Expression isChecked = Expression.ReferenceNotEqual(check, Expression.Constant(null));
        Expression created = layout.Constructor is { } constructor
            ? Expression.New(constructor, layout.Arguments.Select(CopyMember))
            : Expression.Default(typeof(T));
        BlockExpression body = Expression.Block(
            [copy],
            [
                Expression.Assign(copy, created),
                .. layout.Assigned.Select(AssignMember),
                .. layout.Unwritten.Where(field => !Scalars.Contains(field.FieldType) || field.FieldType.IsClass)
                    .Select(MeasureUnwritten),
                copy,
            ]);
        _copy = Expression.Lambda<Func<T, CopyCheck?, T>>(body, value, check).Compile();

        // A struct is a part of the object or the array that contains it.
        _bytes = typeof(T).IsValueType
            ? 0
            : CopyCheck.ObjectBytes + typeof(T).GetAllFields().Sum(GetBytes);

        Expression CopyMember(StoredMember member)
        {
            object part = parts[member.Field.FieldType];
            Expression original = Expression.Field(value, member.Field);
            MethodInfo method = part.GetType().GetMethod(nameof(Copy))!;
            Expression copied = Expression.Call(Expression.Constant(part), method, original, check);
            return part is IImmutablePart ? Expression.Condition(isChecked, copied, original) : copied;
        }

        Expression AssignMember(StoredMember member) => member.Setter is { } setter
            ? Expression.Call(copy, setter, CopyMember(member))
            : Expression.Assign(Expression.Field(copy, member.Field), CopyMember(member));

        Expression MeasureUnwritten(FieldInfo field)
        {
            MethodInfo add = typeof(CopyCheck).GetMethod(nameof(CopyCheck.AddUnwritten))!;
            Expression content = Expression.Convert(Expression.Field(copy, field), typeof(object));
            return Expression.IfThen(isChecked, Expression.Call(check, add, content));
        }
    }

    private static int GetBytes(FieldInfo field) => RuntimeHelpers.SizeOf(field.FieldType.TypeHandle);
}
