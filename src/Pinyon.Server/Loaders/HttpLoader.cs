using System.Net;
using System.Net.Sockets;

namespace Pinyon.Server.Loaders;

/// <summary>Loads values from an origin over HTTP, with the lifetime that its Cache-Control gives.</summary>
internal sealed class HttpLoader : IDisposable
{
    // Answer of the origin     result
    //
    //   200                    the value, kept as long as Freshness says
    //   404, 410               not found, remembered as long as Freshness says
    //   anything else          the load fails; the message has the status
    //
    // Every request has the same headers, so answers that vary by them do not vary here.
    private const int MaxRedirections = 5;
    private const int MaxHeaderKilobytes = 32;

    /// <summary>What an origin announces is not allocated before it comes, but for this much.</summary>
    private const int FirstBytes = 1 << 20;

    private static readonly TimeSpan ConnectionLife = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    private readonly HttpClient _client;
    private readonly OriginTemplate _origin;
    private readonly long _maxBytes;
    private readonly TimeProvider _time;

    /// <param name="origin">The address of values.</param>
    /// <param name="maxBytes">The longest body to load, counted after decompression.</param>
    /// <param name="maxConnections">Maximum of connections to one host.</param>
    /// <param name="time">The clock by which answers age.</param>
    public HttpLoader(OriginTemplate origin, long maxBytes, int maxConnections, TimeProvider time)
    {
        _time = time;
        _origin = origin;
        _maxBytes = maxBytes;
        var handler = new SocketsHttpHandler
        {
            AutomaticDecompression = DecompressionMethods.All,
            ConnectTimeout = ConnectTimeout,
            MaxAutomaticRedirections = MaxRedirections,
            MaxConnectionsPerServer = maxConnections,
            MaxResponseHeadersLength = MaxHeaderKilobytes,
            PooledConnectionLifetime = ConnectionLife,   // so that a changed address of the origin is noticed
            UseCookies = false,
        };
        _client = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };   // the flight has its own time limit
        _client.DefaultRequestHeaders.UserAgent.ParseAdd("pinyon");
    }

    public void Dispose() => _client.Dispose();

    public async ValueTask<LoadResult> LoadAsync(
        CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        if (_origin.AddressOf(key) is not { } address)
        {
            return LoadResult.NotFound;
        }

        long asked = _time.GetTimestamp();
        try
        {
            using HttpResponseMessage response = await _client.GetAsync(
                address, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
            TimeSpan? left = Freshness.LeftOf(response, _time.GetUtcNow(), _time.GetElapsedTime(asked));
            return response.StatusCode switch
            {
                HttpStatusCode.OK => Kept(await TakeAsync(response, cancellationToken), left),
                HttpStatusCode.NotFound or HttpStatusCode.Gone => Kept(LoadResult.NotFound, left),
                _ => LoadResult.Failed($"The origin answered {(int)response.StatusCode} {response.ReasonPhrase}."),
            };
        }
        catch (HttpRequestException exception) when (exception.HttpRequestError is HttpRequestError.NameResolutionError
            || exception.InnerException is SocketException { SocketErrorCode: SocketError.TryAgain })
        {
            return LoadResult.Failed("The request to the origin failed: its host name does not resolve.");
        }
        catch (HttpRequestException exception)
        {
            return LoadResult.Failed($"The request to the origin failed: {exception.Message}");
        }
        catch (IOException exception)
        {
            return LoadResult.Failed($"The origin's answer ended early: {exception.Message}");
        }
    }

    private async Task<LoadResult> TakeAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        if (response.Content.Headers.ContentLength > _maxBytes)
        {
            return TooLarge();
        }

        await using Stream body = await response.Content.ReadAsStreamAsync(cancellationToken);
        using var bytes = new MemoryStream((int)Math.Min(response.Content.Headers.ContentLength ?? 0, FirstBytes));
        byte[] part = new byte[16 << 10];
        for (int read; (read = await body.ReadAsync(part, cancellationToken)) > 0;)
        {
            if (bytes.Length + read > _maxBytes)
            {
                return TooLarge();
            }

            bytes.Write(part, 0, read);
        }

        return LoadResult.Found(bytes.GetBuffer().AsMemory(0, (int)bytes.Length));
    }

    private LoadResult TooLarge() => LoadResult.Failed($"The origin's answer has more than {_maxBytes} bytes.");

    private static LoadResult Kept(LoadResult result, TimeSpan? left) =>
        left == TimeSpan.Zero ? result with { Keep = false } : result with { TimeToLive = left };
}
