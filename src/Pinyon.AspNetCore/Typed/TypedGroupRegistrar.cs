using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Registers the services of one typed group.</summary>
internal sealed class TypedGroupRegistrar<TKey, TValue>
    where TKey : notnull
{
    private readonly PinyonBuilder _builder;
    private readonly string _name;
    private readonly string _serviceKey;

    public TypedGroupRegistrar(PinyonBuilder builder, string name)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        _builder = builder;
        _name = name;
        _serviceKey = builder.Key is null ? name : $"{builder.Key}/{name}";
    }

    /// <inheritdoc cref="TypedLoader{TKey, TValue}.EntryOptions"/>
    public Func<TKey, TValue, TypedEntryOptions>? EntryOptions { private get; init; }

    private IServiceCollection Services => _builder.Services;

    /// <summary>Registers the group without a loader.</summary>
    public PinyonBuilder Add(Action<GroupOptions>? configure)
    {
        if (default(TValue) is not null)
        {
            throw new NotSupportedException(
                $"The group '{_name}' returns null for a missing value, so its values need a nullable type. Write "
                + $"{typeof(TValue).Name}? as the last type argument, as in AddGroup<TKey, {typeof(TValue).Name}?>.");
        }

        Services.AddMetrics().TryAddSingleton<ValueCodecProvider>();
        Services.TryAddKeyedSingleton(_builder.Options.Name, (services, _) => new L1Budget(
            services.GetRequiredService<IOptionsMonitor<PinyonOptions>>().Get(_builder.Key).MaxTypedLocalBytes));
        Services.TryAddKeyedSingleton(_serviceKey, (services, _) => CreateReader(services));
        Services.TryAddKeyedSingleton(_serviceKey, (services, _) => CreateGroup(services));
        string[] keys = AddName();
        AddInterface<ITypedGroup<TKey, TValue>>(keys);
        if (typeof(TKey) == typeof(string)) AddInterface<ITypedGroup<TValue>>(keys);

        // A key type without a format fails at startup, even if nobody has injected the group yet.
        _builder.Options.Configure<IServiceProvider>((_, services) => GetKeyFormat(services));
        return _builder.AddGroup(_name, configure);
    }

    /// <summary>Registers the group with a delegate as its loader.</summary>
    public PinyonBuilder Add(Delegate loader, bool loadsBatches, Action<GroupOptions>? configure)
    {
        var function = new LoaderDelegate(loader);
        var binder = new LoaderBinder<TKey, TValue>(_name, function, EntryOptions);
        ObjectLoader<TKey, TValue> load = loadsBatches ? binder.BindBatch() : binder.BindSingle();
        bool usesDatabase = DatabaseLoaderDetector.UsesDatabase(function.Services.Select(static each => each.Type));
        return Add(load, function.Services, loadsBatches, usesDatabase, configure);
    }

    /// <summary>Registers the group with a loader, which replaces an earlier loader of the same types.</summary>
    public PinyonBuilder Add(
        ObjectLoader<TKey, TValue> load,
        IEnumerable<LoaderService> neededServices,
        bool loadsBatches,
        bool usesDatabase,
        Action<GroupOptions>? configure)
    {
        // The other loader's "not found" would hide the values of this one.
        if (Services.Any(IsLoaderOfOtherTypes))
        {
            throw new InvalidOperationException(
                $"The group '{_name}' already has a loader with other types of keys or values. Give the group that "
                + $"caches {typeof(TValue)} under keys of {typeof(TKey)} another name.");
        }

        // Only the last loader of a group is created, so the services of a replaced one may be missing.
        Services.AddKeyedSingleton(_serviceKey, (services, _) =>
        {
            foreach (LoaderService needed in neededServices) needed.Validate(services, _name);
            return new TypedLoader<TKey, TValue>(services, GetKeyFormat(services), load)
            {
                EntryOptions = EntryOptions,
                GetBudget = () => services.GetRequiredKeyedService<L1Budget>(_builder.Options.Name),
            };
        });
        _builder.Options.Configure<IServiceProvider>((options, services) =>
        {
            var loader = services.GetRequiredKeyedService<TypedLoader<TKey, TValue>>(_serviceKey);
            GroupOptions group = options.GetOrAddGroup(_name);
            group.Loader = loadsBatches ? null : loader.LoadAsync;
            group.BatchLoader = loadsBatches ? loader.LoadManyAsync : null;
            group.DefaultMergeLoadsBy = loadsBatches ? GetKeyFormat(services).MergeLoadsBy : null;
            group.LoadsFromDatabase = usesDatabase;
        });
        return Add(configure);
    }

    private bool IsLoaderOfOtherTypes(ServiceDescriptor service) =>
        _serviceKey.Equals(service.ServiceKey)
        && service.ServiceType is { IsGenericType: true } type
        && type.GetGenericTypeDefinition() == typeof(TypedLoader<,>)
        && type != typeof(TypedLoader<TKey, TValue>);

    // Returns the service keys of all groups with these types.
    private string[] AddName()
    {
        var own = new TypedGroupName(typeof(ITypedGroup<TKey, TValue>), _serviceKey);
        if (!FindNames().Contains(own)) Services.AddSingleton(own);
        return [.. FindNames().Where(name => name.Service == own.Service).Select(name => name.ServiceKey)];

        IEnumerable<TypedGroupName> FindNames() => Services
            .Where(static each => each.ServiceType == typeof(TypedGroupName))
            .Select(static each => (TypedGroupName)each.ImplementationInstance!);
    }

    private void AddInterface<TService>(string[] keys)
        where TService : class
    {
        Services.TryAddKeyedSingleton(_serviceKey, static (services, key) =>
            (TService)(object)services.GetRequiredKeyedService<TypedGroup<TKey, TValue>>(key));
        if (keys.Length == 1)
        {
            Services.TryAddSingleton(services => services.GetRequiredKeyedService<TService>(_serviceKey));
            return;
        }

        // The service is transient, because some hosts resolve each singleton at startup.
        Services.Replace(ServiceDescriptor.Transient<TService>(_ => throw new InvalidOperationException(
            $"The groups '{string.Join("' and '", keys)}' all cache {typeof(TValue)} under keys of {typeof(TKey)}. "
            + $"Inject one of them by its name, as with [FromKeyedServices(\"{keys[0]}\")].")));
    }

    private CacheGroup GetGroup(IServiceProvider services) => services.GetPinyonNode(_builder.Key).GetGroup(_name);

    private KeyFormat<TKey> GetKeyFormat(IServiceProvider services) => KeyFormat<TKey>.Get(services, _name);

    private TypedReader<TKey, TValue> CreateReader(IServiceProvider services)
    {
        CacheGroup group = GetGroup(services);
        ValueCodec<TValue> codec = services.GetRequiredService<ValueCodecProvider>().GetCodec<TValue>();
        var budget = services.GetRequiredKeyedService<L1Budget>(_builder.Options.Name);
        var mismatches = new TypeMismatchReporter(
            group.Api.Options.Name,
            services.GetRequiredService<IMeterFactory>(),
            services.GetRequiredService<ILoggerFactory>());
        return new TypedReader<TKey, TValue>(group, GetKeyFormat(services), codec, budget, mismatches)
        {
            HasLoader = group.Api.Options.HasLoader
                && services.GetKeyedService<TypedLoader<TKey, TValue>>(_serviceKey) is not null,
        };
    }

    private TypedGroup<TKey, TValue> CreateGroup(IServiceProvider services)
    {
        CacheGroup group = GetGroup(services);
        KeyFormat<TKey> keyFormat = GetKeyFormat(services);
        ValueCodec<TValue> codec = services.GetRequiredService<ValueCodecProvider>().GetCodec<TValue>();
        var reader = services.GetRequiredKeyedService<TypedReader<TKey, TValue>>(_serviceKey);
        var writer = new TypedWriter<TKey, TValue>(group, keyFormat, codec)
        {
            EntryOptions = services.GetKeyedService<TypedLoader<TKey, TValue>>(_serviceKey)?.EntryOptions,
            Inspector = services.GetService<IValueInspector>(),
            Freshness = FreshnessRule.Create(services, group.Api.L2.EntryTime),
        };
        return (keyFormat, reader, writer) is
            (KeyFormat<string> text, TypedReader<string, TValue> textReader, TypedWriter<string, TValue> textWriter)
            ? (TypedGroup<TKey, TValue>)(object)new TypedGroup<TValue>(group, text, textReader, textWriter)
            : new TypedGroup<TKey, TValue>(group, keyFormat, reader, writer);
    }
}

/// <summary>Records a typed group in the application's services.</summary>
/// <param name="Service">The group's interface.</param>
/// <param name="ServiceKey">The key under which the interface is registered.</param>
internal sealed record TypedGroupName(Type Service, string ServiceKey);
