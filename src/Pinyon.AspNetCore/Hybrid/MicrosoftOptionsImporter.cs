using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.AspNetCore.Hybrid;

/// <summary>Applies the options that were given to Microsoft's <c>AddHybridCache</c> to Pinyon's cache.</summary>
/// <remarks>
/// Pinyon does not reference Microsoft's package, so the options are read by reflection. The type names are constants,
/// which lets trimming and native AOT preserve the types if the application has them.
/// </remarks>
internal static partial class MicrosoftOptionsImporter
{
    private const string AssemblyName = "Microsoft.Extensions.Caching.Hybrid";
    private const string OptionsTypeName = "Microsoft.Extensions.Caching.Hybrid.HybridCacheOptions, " + AssemblyName;

    private const string MonitorTypeName =
        "Microsoft.Extensions.Options.IOptionsMonitor`1[[" + OptionsTypeName + "]], Microsoft.Extensions.Options";

    /// <summary>
    /// Microsoft's default limit on the size of a value, which is not imported. Microsoft's cache still keeps a larger
    /// value in L1, whereas Pinyon would not cache it at all.
    /// </summary>
    private const long MicrosoftPayloadBytes = 1 << 20;

    /// <summary>Microsoft's default limit on the length of a key, which the application has not chosen.</summary>
    private const int MicrosoftKeyLength = 1024;

    /// <summary>
    /// Copies Microsoft's options named <paramref name="name"/> to each property of <paramref name="target"/> that
    /// still has its default value, and logs a warning for each option that Pinyon cannot apply.
    /// </summary>
    public static void Import(IServiceProvider services, string name, PinyonHybridCacheOptions target)
    {
        if (Type.GetType(OptionsTypeName) is not { } type || Type.GetType(MonitorTypeName) is not { } monitor) return;

        object source = ((IOptionsMonitor<object>)services.GetRequiredService(monitor)).Get(name);
        var defaults = new PinyonHybridCacheOptions();
        ILogger logger = CreateLogger(services);
        if (Read(type, source, nameof(target.DefaultEntryOptions)) is HybridCacheEntryOptions entryOptions)
        {
            target.DefaultEntryOptions = (target.DefaultEntryOptions ?? new()).WithDefaults(entryOptions);
        }

        if (target.MaxKeyLength == defaults.MaxKeyLength
            && Read(type, source, "MaximumKeyLength") is int length and not MicrosoftKeyLength)
        {
            target.MaxKeyLength = length;
        }

        if (target.MaxPayloadBytes == defaults.MaxPayloadBytes
            && Read(type, source, "MaximumPayloadBytes") is long bytes and not MicrosoftPayloadBytes)
        {
            target.MaxPayloadBytes =
                Limit(logger, "MaximumPayloadBytes", bytes, PinyonHybridCacheOptions.PayloadBytesLimit);
        }

        target.ReportTagMetrics |= Read(type, source, nameof(target.ReportTagMetrics)) is true;
        if (Read(type, source, "DistributedCacheServiceKey") is not null) LogDistributedCacheIgnored(logger);
    }

    /// <summary>Checks that Microsoft's implementation has not replaced a cache that Pinyon has registered.</summary>
    /// <exception cref="StartupException">The application would use Microsoft's cache for the service key.</exception>
    public static void ThrowIfReplaced(IServiceCollection registrations, object? key)
    {
        if (!IsMicrosoftRegistered(registrations, key)) return;

        string method = key is null ? "AddHybridCache()" : $"AddKeyedHybridCache(\"{key}\")";
        throw new StartupException(
            "Microsoft's HybridCache has replaced Pinyon's, so Pinyon would invalidate none of its entries. Remove the "
            + $"call of Services.{method}, or move it before Pinyon's.");
    }

    /// <summary>Logs a warning if the application registers Microsoft's HybridCache instead of Pinyon's.</summary>
    public static void WarnIfOnlyMicrosoftIsRegistered(IServiceProvider services, IServiceCollection registrations)
    {
        if (registrations.Any(each => each.ServiceType == typeof(PinyonHybridCache))) return;
        if (!IsMicrosoftRegistered(registrations, key: null)) return;

        ILogger logger = CreateLogger(services);
        LogOnlyMicrosoft(logger);
    }

    // The last registration wins.
    private static bool IsMicrosoftRegistered(IServiceCollection registrations, object? key) => registrations
        .LastOrDefault(each => each.ServiceType == typeof(HybridCache) && Equals(each.ServiceKey, key)) is { } cache
        && GetSource(cache)?.Assembly.GetName().Name is AssemblyName;

    // Returns a type of the assembly that implements a service. The target of a lambda is a class beside the lambda.
    private static Type? GetSource(ServiceDescriptor service) => service.IsKeyedService
        ? service.KeyedImplementationType ?? service.KeyedImplementationFactory?.Target?.GetType()
        : service.ImplementationType ?? service.ImplementationFactory?.Target?.GetType();

    private static ILogger CreateLogger(IServiceProvider services) =>
        services.GetRequiredService<ILoggerFactory>().CreateLogger("Pinyon.HybridCache");

    private static object? Read(
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] Type type,
        object source,
        string property) => type.GetProperty(property)?.GetValue(source);

    private static long Limit(ILogger logger, string option, long value, long limit)
    {
        if (value > limit) LogLimited(logger, option, value, limit);
        return Math.Min(value, limit);
    }

    [LoggerMessage(EventId = 602, Level = LogLevel.Warning, Message =
        "Microsoft's HybridCache options set {Option} to {Value}, but Pinyon uses its limit of {Limit}. Lower the "
        + "option to remove this warning.")]
    private static partial void LogLimited(ILogger logger, string option, long value, long limit);

    [LoggerMessage(EventId = 603, Level = LogLevel.Warning, Message =
        "Pinyon ignores DistributedCacheServiceKey in Microsoft's HybridCache options, because the cluster is the "
        + "distributed cache. Remove the option.")]
    private static partial void LogDistributedCacheIgnored(ILogger logger);

    [LoggerMessage(EventId = 606, Level = LogLevel.Warning, Message =
        "This application uses Microsoft's HybridCache, so its instances share no loads or invalidations. To use "
        + "Pinyon's, call AddPinyon().AddHybridCache() instead of Services.AddHybridCache().")]
    private static partial void LogOnlyMicrosoft(ILogger logger);
}
