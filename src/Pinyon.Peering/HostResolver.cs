using System.Net;
using System.Net.Sockets;

namespace Pinyon.Peering;

/// <summary>
/// Resolves the host names of seeds and members, so that a slow DNS server does not use up the timeout of every
/// connection attempt. This class is thread-safe.
/// </summary>
/// <remarks>
/// Each call asks DNS again, because addresses change, and concurrent calls share a lookup. If the lookup is slow, the
/// caller gets the previous answer, and the lookup continues for the next caller, as in RFC 8767. An outdated address
/// does no harm, because the hello messages identify the node.
/// </remarks>
/// <param name="lookUp">Asks DNS for the IP addresses of a host name.</param>
/// <param name="time">The clock for the timeouts.</param>
internal sealed class HostResolver(Func<string, Task<IPAddress[]>> lookUp, TimeProvider time)
{
    /// <summary>The number of remembered host names at which all of them are forgotten.</summary>
    public const int MaxHosts = 1_024;

    /// <summary>How long a caller waits for a lookup if there is a previous answer.</summary>
    private static readonly TimeSpan RefreshTimeout = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a caller waits for a lookup if there is no previous answer.</summary>
    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(3);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<string, Lookup> _lookups = [];

    /// <summary>Creates a resolver that asks the operating system.</summary>
    public HostResolver(TimeProvider time)
        : this(LookUpOnNewThreadAsync, time)
    {
    }

    /// <summary>Returns the IP addresses of a host name. An IP address is returned without a lookup.</summary>
    /// <exception cref="SocketException">The name does not resolve, or not in time.</exception>
    public async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellationToken)
    {
        if (IPAddress.TryParse(host, out IPAddress? address)) return [address];
        Lookup lookup = GetOrStartLookup(host);
        TimeSpan timeout = lookup.PreviousAnswer is null ? LookupTimeout : RefreshTimeout;
        if (await lookup.Answer.CompletesWithinAsync(timeout, time, cancellationToken)) return await lookup.Answer;
        return lookup.PreviousAnswer ?? throw new SocketException((int)SocketError.TryAgain);
    }

    // A lookup can only block, and the application may have blocked the thread pool.
    private static Task<IPAddress[]> LookUpOnNewThreadAsync(string host)
    {
        var answer = new TaskCompletionSource<IPAddress[]>();
        new Thread(LookUp) { Name = "pinyon lookup", IsBackground = true }.UnsafeStart();
        return answer.Task;

        void LookUp()
        {
            try
            {
                answer.SetResult(Dns.GetHostAddresses(host));
            }
            catch (Exception exception)
            {
                answer.SetException(exception);
                _ = answer.Task.Exception; // Observes the exception, because all callers may have stopped waiting.
            }
        }
    }

    private Lookup GetOrStartLookup(string host)
    {
        using (_lock.Enter())
        {
            Lookup? latest = _lookups.GetValueOrDefault(host);
            if (latest is { Answer.IsCompleted: false }) return latest;
            if (_lookups.Count >= MaxHosts) _lookups.Clear();
            IPAddress[]? previous = latest is { Answer.IsCompletedSuccessfully: true } ? latest.Answer.Result : null;
            return _lookups[host] = new Lookup(lookUp(host), previous);
        }
    }

    private sealed record Lookup(Task<IPAddress[]> Answer, IPAddress[]? PreviousAnswer);
}
