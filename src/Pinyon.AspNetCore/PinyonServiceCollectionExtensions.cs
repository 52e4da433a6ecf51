using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.Peering;

namespace Pinyon;

/// <summary>Extension methods that register a Pinyon node in an application's services.</summary>
public static class PinyonServiceCollectionExtensions
{
    /// <summary>The name of the configuration section from which a node reads its options.</summary>
    public const string SectionName = "Pinyon";

    /// <summary>
    /// Adds a Pinyon node to the application, and binds its options to the configuration section <c>Pinyon</c>.
    /// Registers <see cref="PinyonNode"/>, and each cache group with its name as the service key.
    /// </summary>
    /// <param name="services">The application's services.</param>
    /// <param name="configure">Modifies the node's options. The configuration overrides these settings.</param>
    /// <returns>A builder for adding cache groups and choosing how members are discovered.</returns>
    /// <remarks>
    /// The node joins its cluster when the host starts or the cache is first used, and leaves when the host stops.
    /// </remarks>
    /// <example>
    /// <code>
    /// var builder = WebApplication.CreateBuilder(args);
    /// builder.AddPinyon().AddHybridCache();
    /// </code>
    /// </example>
    public static PinyonBuilder AddPinyon(this IServiceCollection services, Action<PinyonOptions>? configure = null) =>
        AddPinyonCore(services, key: null, configure);

    /// <summary>
    /// Adds a keyed Pinyon node to an application with several nodes, and binds its options to the configuration
    /// section <c>Pinyon:Caches:KEY</c>. Each cache group is registered under the service key <c>KEY/NAME</c>.
    /// </summary>
    /// <param name="services">The application's services.</param>
    /// <param name="key">The service key under which the node's services are registered.</param>
    /// <param name="configure">Modifies the node's options. The configuration overrides these settings.</param>
    /// <returns>A builder for adding cache groups and choosing how members are discovered.</returns>
    public static PinyonBuilder AddPinyon(
        this IServiceCollection services, string key, Action<PinyonOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(key);
        return AddPinyonCore(services, key, configure);
    }

    /// <inheritdoc cref="AddPinyon(IServiceCollection, Action{PinyonOptions})"/>
    public static PinyonBuilder AddPinyon(this IHostApplicationBuilder host, Action<PinyonOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(host);
        return host.Services.AddPinyon(configure);
    }

    /// <inheritdoc cref="AddPinyon(IServiceCollection, string, Action{PinyonOptions})"/>
    public static PinyonBuilder AddPinyon(
        this IHostApplicationBuilder host, string key, Action<PinyonOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(host);
        return host.Services.AddPinyon(key, configure);
    }

    private static PinyonBuilder AddPinyonCore(
        IServiceCollection services, string? key, Action<PinyonOptions>? configure)
    {
        ArgumentNullException.ThrowIfNull(services);
        var builder = new PinyonBuilder(services, key);
        if (configure is not null) builder.Configure(configure);
        if (services.Any(service => service.ServiceType == typeof(NodeSetup) && Equals(service.ServiceKey, key)))
        {
            return builder; // The node is already registered, so this call only adds to its options.
        }

        string path = key is null ? SectionName : $"{SectionName}:{PinyonOptionsBinder.CachesKey}:{key}";
        builder.Options.PostConfigure<IServiceProvider>((options, provider) =>
        {
            IConfiguration? section = provider.GetService<IConfiguration>()?.GetSection(path);
            if (section is not null) PinyonOptionsBinder.Bind(section, options);
        });

        // Register the options validator and the node's services. The container disposes services in reverse order of
        // creation, so at shutdown it closes the peer port first, then disposes the node, and then the transport.
        services.AddLogging();
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IValidateOptions<PinyonOptions>, PinyonOptionsValidator>());

        // Groups are transient, because some hosts resolve each singleton by its key, which fails for AnyKey.
        services.TryAddKeyedTransient(KeyedService.AnyKey, static (provider, name) => FindGroup(provider, name)!);
        services.TryAddKeyedTransient<ICacheGroup>(
            KeyedService.AnyKey, static (provider, name) => FindGroup(provider, name)!);
        services.AddSingleton(new NodeServiceKey(key));
        builder.Options.Configure<IServiceProvider>((_, provider) =>
            MicrosoftOptionsImporter.WarnIfOnlyMicrosoftIsRegistered(provider, services));
        services.AddKeyedSingleton(key, static (provider, name) => new NodeSetup(provider, (string?)name));
        AddService(key, NodeFactory.CreatePeeringOptions);
        AddService(key, static (provider, name) =>
            new PeerTransport(provider.GetRequiredKeyedService<PeeringOptions>(name)));
        AddService(new NodeServiceKey(key), NodeFactory.CreateBuiltInMembership);
        AddService(key, NodeFactory.CreateNode);
        AddService(key, NodeFactory.CreatePeerPort);
        services.AddSingleton<IHostedService>(provider => provider.GetRequiredKeyedService<NodeHostedService>(key));
        builder.Options.Configure<IServiceProviderIsKeyedService>((options, known) =>
            options.HasMembershipService = known.IsKeyedService(typeof(IMembershipProvider), key));
        return builder.Configure(static options => options.MachineAddresses = OwnAddress.GetMachineAddresses);

        void AddService<T>(object? serviceKey, Func<IServiceProvider, string?, T> create)
            where T : class =>
            services.AddKeyedSingleton(serviceKey, (provider, _) =>
            {
                using var scope = CallerContext.Leave();
                return create(provider, key);
            });
    }

    private static CacheGroup? FindGroup(IServiceProvider provider, object? serviceKey)
    {
        if (serviceKey is not string name) return null;
        int slash = name.IndexOf('/', StringComparison.Ordinal);
        return slash > 0 && provider.GetKeyedService<PinyonNode>(name[..slash]) is { } node
            ? node.Api.Groups.Open(name[(slash + 1)..])
            : provider.GetService<PinyonNode>()?.Api.Groups.Open(name);
    }
}
