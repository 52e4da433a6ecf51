using ZiggyCreatures.Caching.Fusion.Backplane;

namespace Pinyon.FusionCache;

/// <summary>Sends notifications, and repeats those of sets until all members have them.</summary>
/// <remarks>
/// The auto-recovery of FusionCache 2.9.0 repeats removals, but drops the notification of a set when it finds the entry
/// in the distributed level. Removing a tag and clearing are sets too.
/// </remarks>
internal sealed class UnconfirmedSets : IDisposable
{
    /// <summary>Beyond this a notification is sent once only. It holds 12,000 with keys of 100 characters.</summary>
    public const int MaxBytes = 4 << 20;

    private const int BytesBesideKey = 128;

    /// <summary>After so many a round ends.</summary>
    private const int MostFailures = 100;

    private const ConfigureAwaitOptions Quietly =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, BackplaneMessage> _latest = [];
    private readonly Func<BackplaneMessage, CancellationToken, Task> _send;
    private readonly ITimer _timer;
    private int _bytes;
    private int _turn;
    private bool _isRepeating;

    public UnconfirmedSets(Func<BackplaneMessage, CancellationToken, Task> send, TimeProvider time)
    {
        _send = send;
        _timer = time.CreateTimer(static sets => _ = ((UnconfirmedSets)sets!).RepeatAsync(), this, Interval, Interval);
    }

    public Task SendAsync(BackplaneMessage message, CancellationToken cancellationToken)
    {
        // It is noted before it is sent, so that a newer one that is heard in the meantime finds it.
        lock (_lock)
        {
            DropOlder(message);
            bool isKept = message.Action is BackplaneMessageAction.EntrySet && _bytes + BytesOf(message) <= MaxBytes;
            if (isKept && _latest.TryAdd(message.CacheKey!, message)) _bytes += BytesOf(message);
        }

        return SendOnceAsync(message, cancellationToken);
    }

    /// <summary>An older notification of the same key must not follow this one: it could undo a clear.</summary>
    public void DropOlder(BackplaneMessage message) => Drop(message.CacheKey!, message.Timestamp - 1);

    public void Dispose() => _timer.Dispose();

    private static int BytesOf(BackplaneMessage message) => BytesBesideKey + (sizeof(char) * message.CacheKey!.Length);

    private async Task SendOnceAsync(BackplaneMessage message, CancellationToken cancellationToken)
    {
        try
        {
            await _send(message, cancellationToken);
            Drop(message.CacheKey!, message.Timestamp);
        }
        catch (CacheException fault) when (fault.Failure is CacheFailure.TooLarge)
        {
            Drop(message.CacheKey!, message.Timestamp);
            throw;
        }
    }

    private async Task RepeatAsync()
    {
        if (Interlocked.Exchange(ref _isRepeating, true)) return;
        try
        {
            string[] keys;
            lock (_lock) keys = [.. _latest.Keys];

            // While one member is away all fail, but the others get them. So a round goes on where the last one ended.
            for (int i = 0, failed = 0; i < keys.Length && failed < MostFailures; i++)
            {
                _turn = (_turn + 1) % keys.Length;
                if (Find(keys[_turn]) is not { } message) continue;
                Task sent = SendOnceAsync(message, CancellationToken.None);
                await sent.ConfigureAwait(Quietly);   // FusionCache has logged the first failure
                if (!sent.IsCompletedSuccessfully) failed++;
            }
        }
        finally
        {
            Volatile.Write(ref _isRepeating, false);
        }
    }

    private BackplaneMessage? Find(string key)
    {
        lock (_lock) return _latest.GetValueOrDefault(key);
    }

    private void Drop(string key, long upToTimestamp)
    {
        lock (_lock)
        {
            if (Find(key) is not { } kept || kept.Timestamp > upToTimestamp) return;
            _latest.Remove(key);
            _bytes -= BytesOf(kept);
        }
    }
}
