namespace Pinyon.Transactions;

/// <summary>The effects of a transaction, such as publications, that wait for its commit. Not thread-safe.</summary>
internal sealed class DeferredEffects
{
    /// <summary>The maximum memory of one transaction's publications, in bytes.</summary>
    public const int MaxBytes = 1 << 20;

    private const int BytesPerEffect = 256;

    private readonly List<Func<Task>> _effects = [];
    private long _bytes;

    /// <summary>Adds an effect whose number is bounded in another way.</summary>
    public void Add(Func<Task> effect) => _effects.Add(effect);

    /// <summary>Adds an effect that retains a message, or returns false beyond <see cref="MaxBytes"/>.</summary>
    public bool TryAdd(Func<Task> effect, int messageBytes)
    {
        _bytes += BytesPerEffect + messageBytes;
        if (_bytes <= MaxBytes) Add(effect);
        return _bytes <= MaxBytes;
    }

    /// <summary>Starts the effects in the order in which they were added, and waits for all of them.</summary>
    public Task RunAsync() => Task.WhenAll(_effects.Select(static effect => effect()));
}
