using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Recognizes a loader that takes a database context, a context factory or a data source.</summary>
/// <remarks>The types of EF Core are matched by name, because this assembly does not reference them.</remarks>
internal static class DatabaseLoaderDetector
{
    public static bool UsesDatabase(IEnumerable<Type> services) => services.Any(IsDatabase);

    /// <summary>Examines the constructors of the class that is registered for a loader service.</summary>
    public static bool UsesDatabase<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TLoader>(
        IServiceCollection services)
    {
        ServiceDescriptor service = services.Last(each => each.ServiceType == typeof(TLoader) && !each.IsKeyedService);
        return (service.ImplementationType ?? typeof(TLoader)).GetConstructors()
            .Any(constructor => constructor.GetParameters().Any(parameter => IsDatabase(parameter.ParameterType)));
    }

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A trimmed interface opens no connection.")]
    private static bool IsDatabase(Type? type) => type is not null
        && (IsKnown(type) || type.GetInterfaces().Any(IsKnown) || IsDatabase(type.BaseType));

    private static bool IsKnown(Type type) => type == typeof(DbDataSource)
        || type is { Namespace: "Microsoft.EntityFrameworkCore", Name: "DbContext" or "IDbContextFactory`1" };
}
