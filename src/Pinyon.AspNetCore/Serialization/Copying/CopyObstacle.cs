using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Pinyon.AspNetCore.Serialization.Copying;

/// <summary>A kind of object whose fields do not make a working copy, and which callers must not share.</summary>
/// <param name="Noun">Names the kind in a message.</param>
/// <param name="Fix">Completes the message's sentence.</param>
internal sealed record CopyObstacle(string Noun, string Fix = "leave that member null, or cache a type without it")
{
    public static CopyObstacle Service { get; } = new("a service or a disposable object");

    public static CopyObstacle Handle { get; } = new("a stream, a handle or raw memory");

    public static CopyObstacle HashTable { get; } = new("a hash table with mutable keys", "use Dictionary or HashSet");

    public static CopyObstacle RecordCycle { get; } =
        new("a hash table beside a cycle of records", "use classes, or give the records their own GetHashCode");

    /// <summary>Returns the obstacle that every object of a type is, or null.</summary>
    public static CopyObstacle? Of(Type type)
    {
        if (type.IsInNamespace("Castle.Proxies") || type.Name is "LazyLoader")
        {
            return new("a proxy or a lazy loader", "use a context without proxies and loaders, or cache a projection");
        }

        if (type.IsAssignableTo(typeof(IQueryable)) || type.IsAssignableTo(typeof(IEnumerator)))
        {
            return new("a lazy sequence", "call ToList on it");
        }

        if (type.IsAssignableTo(typeof(Delegate)))
        {
            return new("a delegate", "leave that member null, and use AsNoTracking if EF Core subscribes to it");
        }

        bool isService = ReferenceClassifier.IsService(type) || type.IsAssignableTo(typeof(IServiceProvider));
        if (type.IsAssignableTo(typeof(MarshalByRefObject))) return Handle;
        if (isService || type.IsAssignableTo(typeof(IAsyncDisposable))) return Service;
        return HasFinalizer(type) ? Handle : null;
    }

    /// <summary>Returns a sentence that names the member and the fix.</summary>
    /// <param name="path">The application's fields that lead to the object.</param>
    /// <param name="type">The type of the object.</param>
    public string Describe(FieldInfo[] path, Type type)
    {
        string member = path is [var first, ..]
            ? string.Join('.', [GetName(first.DeclaringType!), .. path.Select(GetName)])
            : "The value";
        return $"{member} holds {Noun} ({GetName(type)}), which cannot be copied, so {Fix}.";
    }

    private static string GetName(Type type) => type.Name.Split('`')[0];

    // The compiler names a field <Property>k__BackingField or <parameter>P.
    private static string GetName(FieldInfo field) =>
        field.DeclaringType!.GetAllProperties().FirstOrDefault(each => field.IsBackingFieldOf(each.Name))?.Name
        ?? field.Name.TrimStart('<').Split('>')[0];

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A finalizer is never trimmed.")]
    private static bool HasFinalizer(Type type) =>
        type.GetMethod("Finalize", BindingFlags.Instance | BindingFlags.NonPublic, []) is { } finalizer
        && finalizer.DeclaringType != typeof(object);
}
