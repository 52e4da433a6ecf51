using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.AspNetCore.Typed;

/// <summary>A service that a typed loader takes as a parameter.</summary>
/// <param name="Type">The type of the service.</param>
/// <param name="Key">The service key, or null.</param>
internal sealed record LoaderService(Type Type, object? Key)
{
    /// <summary>Returns the service key in a parameter's attribute, or null.</summary>
    public static object? GetKey(ParameterInfo? parameter) =>
        parameter?.GetCustomAttribute<FromKeyedServicesAttribute>()?.Key;

    /// <summary>
    /// Lists the services that a loader class needs, or none if it has a factory or a choice of constructors. The
    /// registration is looked up on enumeration, because a test may replace it later.
    /// </summary>
    public static IEnumerable<LoaderService> OfConstructor(Type loader, IServiceCollection services)
    {
        ServiceDescriptor? service = services.LastOrDefault(each => each.ServiceType == loader && !each.IsKeyedService);
        if (service?.ImplementationType?.GetConstructors() is not [var constructor]) yield break;
        foreach (ParameterInfo parameter in constructor.GetParameters().Where(static each => !each.HasDefaultValue))
        {
            yield return new(parameter.ParameterType, GetKey(parameter));
        }
    }

    public object Resolve(IServiceProvider scope) =>
        Key is null ? scope.GetRequiredService(Type) : scope.GetRequiredKeyedService(Type, Key);

    /// <summary>Throws if the container knows that the service is not registered.</summary>
    public void Validate(IServiceProvider services, string group)
    {
        bool? isRegistered = Key is null
            ? services.GetService<IServiceProviderIsService>()?.IsService(Type)
            : services.GetService<IServiceProviderIsKeyedService>()?.IsKeyedService(Type, Key);
        if (isRegistered is not false) return;

        string key = Key is null ? "" : $" with the key '{Key}'";
        throw new StartupException(
            $"The loader of the group '{group}' takes a {Type}{key}, which is not a registered service. Register it, "
            + "or, if it is a part of the group's key, make the first parameter a tuple.");
    }
}
