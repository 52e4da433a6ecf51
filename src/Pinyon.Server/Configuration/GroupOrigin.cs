using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>Runs the loads of one group, and replaces its loader when a setting or a secret's file changes.</summary>
/// <remarks>
/// A new loader has new connections, so no connection outlives the password or the CA with which it was opened. The old
/// loader is disposed when its last load has ended. The calls that replace the loader must not overlap.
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
        Configure(group);
    }

    /// <summary>The settings of the current loader.</summary>
    public ConfiguredGroup Group => Current.Group;

    /// <summary>The current loader, for its description. Use <see cref="LoadAsync"/> to load a key.</summary>
    public IOriginLoader Loader => Current.Loader;

    /// <inheritdoc cref="SecretWatcher.Problem"/>
    public string? FileProblem => _secrets?.Problem;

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

    /// <inheritdoc cref="CacheLoader"/>
    public async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        SharedLoader shared = Current;
        while (!shared.TryAcquire()) shared = Current;
        bool hasDescriptors = false;
        try
        {
            // Give up before the load times out, because a timeout would be blamed on the origin.
            TimeSpan timeout = shared.Group.Options.LoadTimeout / 2;
            hasDescriptors = await shared.Descriptors.TryAcquireAsync(timeout, cancellationToken);
            if (!hasDescriptors) return LoadResult.Busy;

            // Nothing after the load can block, so it needs no loader thread.
            return await shared.Loader.LoadAsync(key, context, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            if (hasDescriptors) shared.Descriptors.Release();
            shared.Release();
        }
    }

    public void Dispose() => Loader.Dispose();

    private void ReplaceLoader(ConfiguredGroup group)
    {
        SharedLoader? previous = _current;
        _current = new SharedLoader(group, group.CreateLoader(_log, _time), _descriptors);
        previous?.Release();
    }

    /// <summary>Counts the running loads of a loader, plus one while it is the current loader.</summary>
    private sealed class SharedLoader(ConfiguredGroup group, IOriginLoader loader, OriginDescriptorBudget budget)
    {
        private int _users = 1;

        public ConfiguredGroup Group => group;

        public IOriginLoader Loader => loader;

        public OriginDescriptorBudget.Share Descriptors { get; } =
            budget.Add(group.Options.MaxConcurrentLoads, group.OpenFilesPerLoad);

        /// <summary>Returns false if the loader has been replaced and disposed.</summary>
        public bool TryAcquire()
        {
            for (int users; (users = Volatile.Read(ref _users)) > 0;)
            {
                if (Interlocked.CompareExchange(ref _users, users + 1, users) == users) return true;
            }

            return false;
        }

        public void Release()
        {
            if (Interlocked.Decrement(ref _users) > 0) return;
            loader.Dispose();
            Descriptors.Dispose();
        }
    }
}
