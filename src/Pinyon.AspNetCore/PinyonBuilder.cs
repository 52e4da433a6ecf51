using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon;

/// <summary>
/// Configures a Pinyon node that is registered in an application's services. Returned by <c>AddPinyon</c>.
/// </summary>
public sealed class PinyonBuilder
{
    internal PinyonBuilder(IServiceCollection services, string? key)
    {
        Services = services;
        Key = key;
        Options = services.AddOptions<PinyonOptions>(key ?? Microsoft.Extensions.Options.Options.DefaultName);
    }

    /// <summary>The service collection in which the node is registered.</summary>
    public IServiceCollection Services { get; }

    /// <summary>
    /// The service key under which the node is registered in an application with several nodes, or null for the default
    /// node.
    /// </summary>
    public string? Key { get; }

    internal OptionsBuilder<PinyonOptions> Options { get; }

    /// <summary>
    /// Registers a callback that modifies the node's options. The callback sees the changes of all earlier callbacks.
    /// </summary>
    /// <param name="configure">Modifies the options.</param>
    /// <returns>This builder, for chaining.</returns>
    public PinyonBuilder Configure(Action<PinyonOptions> configure)
    {
        Options.Configure(configure);
        return this;
    }

    /// <summary>
    /// Binds the node's options to another configuration section. Its settings override those made in code and in the
    /// section <c>Pinyon</c>.
    /// </summary>
    /// <param name="section">The configuration section to read.</param>
    /// <returns>This builder, for chaining.</returns>
    public PinyonBuilder Bind(IConfiguration section)
    {
        ArgumentNullException.ThrowIfNull(section);
        Options.PostConfigure(options => PinyonOptionsBinder.Bind(section, options));
        return this;
    }

    /// <summary>
    /// Adds a cache group without a loader, or changes the options of an existing group with the same name.
    /// </summary>
    /// <param name="name">
    /// The group's name. It is also the service key under which the <see cref="CacheGroup"/> can be injected.
    /// </param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <returns>This builder, for chaining.</returns>
    public PinyonBuilder AddGroup(string name, Action<GroupOptions>? configure = null)
    {
        Options.Configure(options => options.AddGroup(name, configure));
        return this;
    }

    /// <summary>
    /// Adds a read-through cache group, whose missing keys are loaded by a <typeparamref name="TLoader"/> service.
    /// </summary>
    /// <typeparam name="TLoader">
    /// The loader. It is registered as a scoped service unless it is already registered.
    /// </typeparam>
    /// <param name="name">
    /// The group's name. It is also the service key under which the <see cref="CacheGroup"/> can be injected.
    /// </param>
    /// <param name="configure">Modifies the group's options.</param>
    /// <returns>This builder, for chaining.</returns>
    public PinyonBuilder AddGroup<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TLoader>(
        string name, Action<GroupOptions>? configure = null)
        where TLoader : class, IGroupLoader
    {
        Services.TryAddScoped<TLoader>();
        bool usesDatabase = DatabaseLoaderDetector.UsesDatabase<TLoader>(Services);
        Options.Configure<IServiceScopeFactory>((options, scopes) => options
            .AddGroup(name, group => group.Loader = new ScopedLoader<TLoader>(scopes).LoadAsync)
            .AddGroup(name, group => group.LoadsFromDatabase = usesDatabase)
            .AddGroup(name, configure));
        return this;
    }
}
