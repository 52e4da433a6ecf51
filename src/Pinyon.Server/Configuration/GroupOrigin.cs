using Pinyon.Server.Files;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>Runs the loads of one group, and replaces its loader when a setting or a secret's file changes.</summary>
/// <remarks>
/// A new loader has new connections, so no connection outlives the password or the CA with which it was opened. The old
/// loader is disposed when its last load or download has ended. The calls that replace it must not overlap.
/// </remarks>
internal sealed class GroupOrigin : IDisposable
{
    private readonly ILogger _logger;
    private readonly OriginLog _log;
    private readonly OriginDescriptorBudget _descriptors;
    private readonly TimeProvider _time;
    private volatile SecretWatcher? _secrets;
    private volatile SharedLoader? _current;

    /// <inheritdoc cref="Configure"/>
    public GroupOrigin(ConfiguredGroup group, OriginDescriptorBudget descriptors, ILogger logger, TimeProvider time)
    {
        _descriptors = descriptors;
        _logger = logger;
        _log = new OriginLog(group.Options.Name, logger);
        _time = time;
        Group = group;
        Mismatches = new MismatchMonitor(group.Options.Name, time);
        Configure(group);
    }

    /// <summary>The settings of the current loader.</summary>
    public ConfiguredGroup Group { get; private set; }

    /// <summary>The current loader, for its description. Use <see cref="LoadAsync"/> to load a key.</summary>
    public IOriginLoader Loader => Current.Loader;

    /// <inheritdoc cref="SecretWatcher.Problem"/>
    public string? FileProblem => _secrets?.Problem;

    public MismatchMonitor Mismatches { get; }

    private SharedLoader Current => _current!;

    /// <summary>Creates the loader for a group's settings. The loader does not connect until its first load.</summary>
    /// <remarks>The secrets keep the texts that were read together with the settings.</remarks>
    public void Configure(ConfiguredGroup group)
    {
        ReplaceLoader(group);
        _secrets = new SecretWatcher(group.Secrets, _logger);
    }

    /// <summary>Replaces the loader if a secret's file has changed. Call it every second.</summary>
    /// <inheritdoc cref="SecretWatcher.Poll" path="/param"/>
    public void ReloadSecrets(Func<bool> mayUpdate)
    {
        if (_secrets!.Poll(mayUpdate)) ReplaceLoader(Group);
    }

    /// <summary>Closes the connections if other origins need their descriptors. Call it every second.</summary>
    public void ReturnSurplusDescriptors()
    {
        if (Current.Descriptors.CheckSurplus()) ReplaceLoader(Group);
    }

    /// <summary>Returns the current loader, which stays usable until the caller releases it.</summary>
    public SharedLoader Acquire()
    {
        SharedLoader shared = Current;
        while (!shared.TryAcquire()) shared = Current;
        return shared;
    }

    /// <inheritdoc cref="CacheLoader"/>
    public ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken) =>
        RunAsync(loader => loader.LoadAsync(key, context, cancellationToken), cancellationToken);

    /// <inheritdoc cref="GroupOptions.SliceLoader"/>
    public ValueTask<LoadResult> LoadSliceAsync(CacheKey name, LoadContext context, CancellationToken token) =>
        RunAsync(loader => SliceLoader.LoadAsync(loader, name, context, token), token);

    public void Dispose() => Loader.Dispose();

    private async ValueTask<LoadResult> RunAsync(
        Func<IOriginLoader, ValueTask<LoadResult>> load, CancellationToken cancellationToken)
    {
        SharedLoader shared = Acquire();
        bool hasDescriptors = false;
        try
        {
            hasDescriptors = await shared.TryAcquireDescriptorsAsync(cancellationToken);

            // Nothing after the load can block, so it needs no loader thread.
            return hasDescriptors ? await load(shared.Loader).ConfigureAwait(false) : LoadResult.Busy;
        }
        finally
        {
            if (hasDescriptors) shared.Descriptors.Release();
            shared.Release();
        }
    }

    private void ReplaceLoader(ConfiguredGroup group)
    {
        SharedLoader? previous = _current;
        IOriginLoader loader = group.CreateLoader(_log, _time);
        _current = new SharedLoader(
            loader, group.Options, _descriptors.Add(group.Options.MaxConcurrentLoads, group.OpenFilesPerLoad));
        Group = group;
        previous?.Release();
    }
}
