using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Pinyon.Etcd.Wire;

namespace Pinyon.Etcd;

/// <summary>
/// A gRPC connection to one etcd server. Every call except <see cref="WatchAsync"/> times out after two seconds.
/// </summary>
/// <param name="endpoint">The address of the etcd server.</param>
/// <param name="channel">The gRPC channel to that server. It is disposed with this connection.</param>
internal sealed class EtcdConnection(Uri endpoint, GrpcChannel channel) : IDisposable
{
    public static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);

    private readonly KV.KVClient _keyValues = new(channel);
    private readonly Lease.LeaseClient _leases = new(channel);
    private readonly Watch.WatchClient _watches = new(channel);

    public Uri Endpoint => endpoint;

    public void Dispose() => channel.Dispose();

    /// <summary>
    /// Creates an etcd lease whose time to live is <paramref name="timeToLive"/>, rounded up to whole seconds.
    /// </summary>
    /// <returns>The ID of the etcd lease.</returns>
    public async Task<long> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        var request = new LeaseGrantRequest { TTL = (long)Math.Ceiling(timeToLive.TotalSeconds) };
        return (await AwaitAndDisposeAsync(_leases.LeaseGrantAsync(request, CreateCallOptions(cancellationToken)))).ID;
    }

    /// <summary>Renews an etcd lease with one keep-alive request.</summary>
    /// <returns>False if the lease has expired or was revoked.</returns>
    public async Task<bool> RenewLeaseAsync(long leaseId, CancellationToken cancellationToken)
    {
        // Open a new keep-alive stream for each lease renewal, so that each renewal has its own timeout. A gRPC
        // deadline applies to a whole stream, not to the individual messages on it.
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call =
            _leases.LeaseKeepAlive(CreateCallOptions(cancellationToken));
        await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = leaseId }, cancellationToken);
        await call.RequestStream.CompleteAsync();
        return await call.ResponseStream.MoveNext(cancellationToken) && call.ResponseStream.Current.TTL > 0;
    }

    public Task RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken) =>
        AwaitAndDisposeAsync(
            _leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = leaseId }, CreateCallOptions(cancellationToken)));

    public Task PutAsync(ByteString key, ByteString value, long leaseId, CancellationToken cancellationToken) =>
        AwaitAndDisposeAsync(_keyValues.PutAsync(
            new PutRequest { Key = key, Value = value, Lease = leaseId }, CreateCallOptions(cancellationToken)));

    /// <summary>Reads all etcd keys that start with <paramref name="prefix"/>.</summary>
    /// <returns>The keys with their values, and the etcd revision at which they were read.</returns>
    public async Task<(IReadOnlyList<KeyValue> Entries, long Revision)> ListAsync(
        ByteString prefix, CancellationToken cancellationToken)
    {
        var request = new RangeRequest { Key = prefix, RangeEnd = GetRangeEnd(prefix) };
        RangeResponse response =
            await AwaitAndDisposeAsync(_keyValues.RangeAsync(request, CreateCallOptions(cancellationToken)));
        return (response.Kvs, response.Header.Revision);
    }

    /// <summary>
    /// Streams batches of changes to the etcd keys that start with <paramref name="prefix"/>, beginning at
    /// <paramref name="revision"/>. The first batch is empty and confirms that the watch has started. The stream
    /// completes when etcd cancels the watch, for example after a compaction.
    /// </summary>
    /// <remarks>
    /// An etcd server that is partitioned from its cluster would keep the watch open without reporting any changes. The
    /// <c>hasleader</c> header makes the server cancel the watch when it has no leader.
    /// </remarks>
    public async IAsyncEnumerable<IReadOnlyList<Event>> WatchAsync(
        ByteString prefix, long revision, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call =
            _watches.Watch(new Metadata { { "hasleader", "true" } }, cancellationToken: cancellationToken);
        var create = new WatchCreateRequest { Key = prefix, RangeEnd = GetRangeEnd(prefix), StartRevision = revision };
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellationToken);
        while (await call.ResponseStream.MoveNext(cancellationToken) && !call.ResponseStream.Current.Canceled)
        {
            yield return call.ResponseStream.Current.Events;
        }
    }

    /// <summary>
    /// Returns a short description of a failed etcd call, without a final period, for use in a log message.
    /// </summary>
    public static string Describe(Exception exception) => exception switch
    {
        RpcException { StatusCode: StatusCode.DeadlineExceeded } => $"timed out after {CallTimeout.TotalSeconds} s",
        // Omit the message of a proxy error, because it quotes the proxy's URL, which can contain a password.
        RpcException { Status.DebugException: HttpRequestException failure }
            when failure.HttpRequestError is HttpRequestError.ProxyTunnelError => "the proxy refused the connection",
        RpcException { Status.DebugException: { } inner } => inner.GetBaseException().Message.TrimEnd('.'),
        RpcException rpc => rpc.Status.Detail.TrimEnd('.'),
        _ => exception.Message.TrimEnd('.'),
    };

    /// <summary>
    /// Returns the exclusive end of the etcd key range that contains all keys starting with <paramref name="prefix"/>.
    /// </summary>
    private static ByteString GetRangeEnd(ByteString prefix)
    {
        byte[] end = prefix.ToByteArray();
        end[^1]++; // The increment cannot overflow, because every prefix ends with a slash.
        return UnsafeByteOperations.UnsafeWrap(end);
    }

    // Creates gRPC call options whose deadline is CallTimeout from now. Uses the system clock rather than an injected
    // one, because gRPC compares the deadline with the real time.
    private static CallOptions CreateCallOptions(CancellationToken cancellationToken) =>
        new(deadline: TimeProvider.System.GetUtcNow().UtcDateTime + CallTimeout, cancellationToken: cancellationToken);

    private static async Task<T> AwaitAndDisposeAsync<T>(AsyncUnaryCall<T> call)
    {
        using (call) return await call;
    }
}
