namespace Pinyon.Server.Loaders;

/// <summary>
/// An origin's loader with its file descriptors. It counts the loads and downloads that use it, plus one while it is
/// the group's current loader, and the last of them disposes it.
/// </summary>
internal sealed class SharedLoader(IOriginLoader loader, GroupOptions group, OriginDescriptorBudget.Share descriptors)
{
    private int _users = 1;
    private int _streams;

    public IOriginLoader Loader => loader;

    public OriginDescriptorBudget.Share Descriptors => descriptors;

    public TimeSpan LoadTimeout => group.LoadTimeout;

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
        descriptors.Dispose();
    }

    /// <summary>Waits for a load's descriptors. Gives up before its timeout, which would blame the origin.</summary>
    public ValueTask<bool> TryAcquireDescriptorsAsync(CancellationToken cancellationToken) =>
        descriptors.TryAcquireAsync(LoadTimeout / 2, cancellationToken);

    /// <summary>
    /// Admits a client that reads a file from the origin itself, until <see cref="EndStream"/>. Such clients can be
    /// slow, so they leave half of the group's connections to its loads.
    /// </summary>
    public async ValueTask<bool> TryBeginStreamAsync(CancellationToken cancellationToken)
    {
        bool isAdmitted = false;
        try
        {
            isAdmitted = Interlocked.Increment(ref _streams) <= Math.Max(group.MaxConcurrentLoads / 2, 1)
                && await TryAcquireDescriptorsAsync(cancellationToken);
            return isAdmitted;
        }
        finally
        {
            if (!isAdmitted) Interlocked.Decrement(ref _streams);
        }
    }

    public void EndStream()
    {
        descriptors.Release();
        Interlocked.Decrement(ref _streams);
    }
}
