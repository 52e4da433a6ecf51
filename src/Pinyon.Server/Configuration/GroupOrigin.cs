using Pinyon.Peering.Identity;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>Runs the loads of one group, and replaces its loader when a setting or a secret's file changes.</summary>
/// <remarks>
/// A new loader has new connections, so no connection outlives the password or the CA with which it was opened. The old
/// loader is disposed when its last load has ended.
/// </remarks>
internal sealed class GroupOrigin : IDisposable
{
    private readonly OrderedLock _lock = new();
    private readonly ILogger _logger;
    private readonly OriginLog _log;
    private readonly OriginDescriptorBudget _descriptors;
    private readonly TimeProvider _time;
    private volatile FileReloader<IOriginLoader>? _files;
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

    /// <inheritdoc cref="FileReloader{T}.Problem"/>
    public string? FileProblem => _files?.Problem;

    private SharedLoader Current => _current!;

    /// <summary>Creates the loader for a group's settings. The loader does not connect until its first load.</summary>
    /// <exception cref="InvalidDataException">A file has become unusable since the configuration was read.</exception>
    public void Configure(ConfiguredGroup group)
    {
        Secret[] secrets = [.. group.Secrets.Where(secret => secret.File is not null)];
        string[] paths = [.. secrets.Select(secret => secret.File!)];
        FileReloader<IOriginLoader>? previous = _files;
        bool isFirstRead = true;
        if (paths.Length == 0) Read([]);
        _files = paths.Length == 0 ? null : new(paths, SmallFile.Load, Read, _logger, _time);
        previous?.Dispose();

        IOriginLoader Read(byte[][] files)
        {
            foreach ((Secret secret, byte[] content) in secrets.Zip(files)) secret.Update(content);
            var next = new SharedLoader(group, group.CreateLoader(_log, _time), _descriptors);

            // The last poll of the previous settings' files must not bring those settings back.
            Replace(next, () => isFirstRead || group == Group);
            isFirstRead = false;
            return next.Loader;
        }
    }

    /// <summary>Closes the connections if other origins need their descriptors. Call it every second.</summary>
    public void ReturnSurplusDescriptors()
    {
        SharedLoader surplus = Current;
        if (!surplus.Descriptors.CheckSurplus()) return;
        var next = new SharedLoader(surplus.Group, surplus.Group.CreateLoader(_log, _time), _descriptors);
        Replace(next, () => _current == surplus);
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

    public void Dispose()
    {
        _files?.Dispose();
        Loader.Dispose();
    }

    private void Replace(SharedLoader next, Func<bool> isNewest)
    {
        SharedLoader? unused = next;
        using (_lock.Enter())
        {
            if (isNewest())
            {
                unused = _current;
                _current = next;
            }
        }

        unused?.Release();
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
