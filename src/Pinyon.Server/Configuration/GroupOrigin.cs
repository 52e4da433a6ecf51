using Pinyon.Peering.Identity;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>Runs the loads of one group, and replaces its loader when the file of a secret changes.</summary>
/// <remarks>
/// A new loader has new connections, so no connection outlives the password or the CA with which it was opened. The old
/// loader is disposed when its last load has ended.
/// </remarks>
internal sealed class GroupOrigin : IDisposable
{
    private readonly ConfiguredGroup _group;
    private readonly OriginLog _log;
    private readonly TimeProvider _time;
    private readonly Secret[] _secrets;
    private readonly FileReloader<SharedLoader>? _files;
    private SharedLoader? _current;

    /// <summary>Creates the loader, which does not connect until its first load.</summary>
    /// <exception cref="InvalidDataException">A file has become unusable since the configuration was read.</exception>
    public GroupOrigin(ConfiguredGroup group, ILogger logger, TimeProvider time)
    {
        _group = group;
        _log = new OriginLog(group.Options.Name, logger);
        _time = time;
        _secrets = [.. group.Secrets.Where(secret => secret.File is not null)];
        string[] files = [.. _secrets.Select(secret => secret.File!)];
        if (files.Length == 0) ReplaceLoader([]);
        else _files = new FileReloader<SharedLoader>(files, SmallFile.Load, ReplaceLoader, logger, time);
    }

    /// <summary>The current loader, for its description. Use <see cref="LoadAsync"/> to load a key.</summary>
    public IOriginLoader Loader => Current.Loader;

    /// <inheritdoc cref="FileReloader{T}.Problem"/>
    public string? FileProblem => _files?.Problem;

    private SharedLoader Current => Volatile.Read(ref _current)!;

    /// <inheritdoc cref="CacheLoader"/>
    public async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        SharedLoader shared = Current;
        while (!shared.TryAcquire()) shared = Current;
        try
        {
            return await shared.Loader.LoadAsync(key, context, cancellationToken);
        }
        finally
        {
            shared.Release();
        }
    }

    public void Dispose()
    {
        _files?.Dispose();
        Loader.Dispose();
    }

    private SharedLoader ReplaceLoader(byte[][] files)
    {
        foreach ((Secret secret, byte[] content) in _secrets.Zip(files)) secret.Update(content);
        var next = new SharedLoader(_group.CreateLoader(_log, _time));
        Interlocked.Exchange(ref _current, next)?.Release();
        return next;
    }

    /// <summary>Counts the running loads of a loader, plus one while it is the current loader.</summary>
    private sealed class SharedLoader(IOriginLoader loader)
    {
        private int _users = 1;

        public IOriginLoader Loader => loader;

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
            if (Interlocked.Decrement(ref _users) == 0) loader.Dispose();
        }
    }
}
