using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Pinyon.AspNetCore.Typed;

/// <summary>
/// Calls a loader of any delegate type. Its first parameter takes the key or the keys, and each further one a service
/// or the cancellation token. It returns its result directly or as a task.
/// </summary>
/// <remarks>Creates no generic type or method at run time, so that it works with native AOT.</remarks>
internal sealed class LoaderDelegate
{
    private readonly Delegate _loader;
    private readonly MethodInfo _invoke;

    /// <summary>The service of each parameter after the first, or null for a cancellation token.</summary>
    private readonly LoaderService?[] _services;

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A delegate always keeps its Invoke method.")]
    public LoaderDelegate(Delegate loader)
    {
        ArgumentNullException.ThrowIfNull(loader);
        _loader = loader;
        _invoke = loader.GetType().GetMethod("Invoke")!;
        Type[] parameters = [.. _invoke.GetParameters().Select(static each => each.ParameterType)];
        KeyType = parameters.FirstOrDefault(typeof(void));
        _services = [.. parameters.Skip(1).Select((type, index) => FindService(type, parameters.Length - 1 - index))];
        ResultType = GetResultType(_invoke.ReturnType);

        // Count from the end, because the delegate of an extension method hides the method's first parameter.
        LoaderService? FindService(Type type, int fromEnd) => type == typeof(CancellationToken)
            ? null
            : new(type, LoaderService.GetKey(loader.Method.GetParameters().ElementAtOrDefault(^fromEnd)));
    }

    /// <summary>The type of the first parameter, or <see langword="void"/> if there is none.</summary>
    public Type KeyType { get; }

    /// <summary>The type of the awaited result, or <see langword="void"/> if there is none.</summary>
    public Type ResultType { get; }

    public IEnumerable<LoaderService> Services => _services.OfType<LoaderService>();

    /// <summary>Calls the loader, and returns its awaited result. Its exception is not wrapped.</summary>
    /// <typeparam name="TUsual">The usual type of the result, whose tasks are awaited without reflection.</typeparam>
    public async ValueTask<object?> InvokeAsync<TUsual>(object key, IServiceProvider scope, CancellationToken token)
    {
        object[] arguments = [key, .. _services.Select(service => service?.Resolve(scope) ?? token)];
        object? returned = Invoke(_invoke, _loader, arguments);
        if (_invoke.ReturnType == ResultType) return returned;
        if (returned is Task<TUsual> usualTask) return await usualTask;
        if (returned is ValueTask<TUsual> usualValueTask) return await usualValueTask;
        if (returned is null) throw new InvalidOperationException("The loader has returned null instead of a task.");

        Type taskType = _invoke.ReturnType;
        if (returned is not Task)
        {
            MethodInfo asTask = Instantiate(typeof(ValueTask<>).GetMethod("AsTask")!, taskType);
            returned = Invoke(asTask, returned, arguments: [])!;
            taskType = asTask.ReturnType;
        }

        await (Task)returned;
        return Invoke(Instantiate(typeof(Task<>).GetMethod("get_Result")!, taskType), returned, arguments: []);
    }

    private static Type GetResultType(Type returned)
    {
        if (returned == typeof(Task) || returned == typeof(ValueTask)) return typeof(void);
        Type? definition = returned.IsGenericType ? returned.GetGenericTypeDefinition() : null;
        bool isTask = definition == typeof(Task<>) || definition == typeof(ValueTask<>);
        return isTask ? returned.GenericTypeArguments[0] : returned;
    }

    // Native AOT keeps a method for all instantiations of a type if the program reflects on it in the definition.
    private static MethodInfo Instantiate(MethodInfo definition, Type type) =>
        (MethodInfo)type.GetMemberWithSameMetadataDefinitionAs(definition);

    private static object? Invoke(MethodInfo method, object target, object[] arguments) =>
        method.Invoke(target, BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null);
}
