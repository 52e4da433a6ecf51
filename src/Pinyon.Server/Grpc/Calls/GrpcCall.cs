using System.IO.Pipelines;
using System.Reflection;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// One call to the gRPC port. It holds the call's permit and memory until the response has been sent, and aborts the
/// call if the client stalls.
/// </summary>
/// <remarks>
/// Calls are limited in the same way as connections. A call is active only while the node executes it. While it waits
/// for the client, for memory or for a lease, it is idle, and a new call can evict it. Stalled calls therefore cannot
/// lock out other clients.
/// </remarks>
internal sealed class GrpcCall
{
    // HTTP/2 error codes, which clients report as UNAVAILABLE and RESOURCE_EXHAUSTED.
    private const int RefusedStream = 0x7;
    private const int EnhanceYourCalm = 0xB;

    private readonly OrderedLock _lock = new();
    private readonly GrpcConnection _connection;
    private readonly IHttpResetFeature _stream;
    private readonly int _streamId;
    private readonly Task _streamEnded;
    private readonly TimeProvider _time;

    /// <summary>The timestamp at which the call times out, or <see cref="long.MaxValue"/>.</summary>
    private long _timesOutAt;

    /// <summary>The timestamp from which the response is aborted if loads wait for memory.</summary>
    private long _overdueAt = long.MaxValue;
    private volatile bool _hasClientRead;
    private int _bytesSinceProgress;
    private ClientConnectionLimiter.Permit? _permit;
    private volatile PipeReader? _discardedRequest;
    private bool _isExecuting;
    private bool _isAborted;

    /// <summary>Starts tracking a call, and its timeout. The caller must later call <see cref="Finish"/>.</summary>
    public GrpcCall(HttpContext context, GrpcConnection connection, TimeProvider time)
    {
        _connection = connection;
        _stream = context.Features.GetRequiredFeature<IHttpResetFeature>();
        _streamId = context.Features.GetRequiredFeature<IHttp2StreamIdFeature>().StreamId;
        _time = time;
        SetTimeout(TransferTimeout.ForSize(0));
        _streamEnded = connection.TrackStream(_streamId, this);
        connection.Quota.Acquire();
        context.Features.Set(this);
        context.Response.OnCompleted(ExcludeFromPool, context.Features);
    }

    /// <summary>
    /// Whether the client may repeat the call automatically if it is aborted. That is true until the node executes
    /// the call, unless the request is a stream, which clients cannot send again.
    /// </summary>
    public bool IsRepeatable { get; set; }

    /// <summary>The permissions of the client.</summary>
    public ClientGrant Grant { get; set; } = ClientGrant.MissingToken;

    /// <summary>The permissions that the called method needs on its group.</summary>
    public ClientPermissions RequiredPermissions { get; set; } = ClientPermissions.All;

    /// <summary>The messages of the request with their length prefixes. The call disposes the body.</summary>
    public RequestBody? Body { get; set; }

    /// <summary>The value of a write, within <see cref="Body"/>. See <see cref="GrpcMethod.ValueField"/>.</summary>
    public ReadOnlyMemory<byte>? Value { get; set; }

    /// <summary>The memory of the response's value, which is disposed once the response has been serialized.</summary>
    public ValueBuffer? ResponseValue { get; set; }

    /// <summary>The memory for the parsed request and for the response. The call disposes the reservation.</summary>
    public BatchReservation? Memory { get; set; }

    /// <summary>The permit for a response that is built from members' reports. The call disposes the permit.</summary>
    public IDisposable? ReportPermit { get; set; }

    /// <summary>The size of the request's messages, once they have been read.</summary>
    public long RequestBytes { get; set; }

    /// <summary>The size that was passed to <see cref="BeginSending"/>.</summary>
    public long ResponseBytes { get; private set; }

    public static GrpcCall Of(ServerCallContext context) =>
        context.GetHttpContext().Features.GetRequiredFeature<GrpcCall>();

    /// <summary>Acquires a permit for the call. Returns false if all permits belong to active calls.</summary>
    public bool TryAdmit(ClientConnectionLimiter calls)
    {
        _permit = calls.TryAcquire(Evict);
        return _permit is not null;
    }

    /// <summary>Replaces the time after which the call is aborted. The connection checks it once a second.</summary>
    public void SetTimeout(TimeSpan timeout) => Volatile.Write(ref _timesOutAt, GetTimestampAfter(timeout));

    /// <summary>Aborts the call, once for each timeout, if that has passed. It can be called on any thread.</summary>
    public void CheckTimeout()
    {
        long now = _time.GetTimestamp();
        if (now >= Volatile.Read(ref _overdueAt) && LoadBufferAllocator.HasWaiters) Evict();
        long timesOutAt = Volatile.Read(ref _timesOutAt);
        if (timesOutAt > now) return;
        if (Interlocked.CompareExchange(ref _timesOutAt, long.MaxValue, timesOutAt) != timesOutAt) return;
        Abort(AbortedResponseReporter.Stalled);
    }

    /// <summary>Marks the call as active, and stops its timeout.</summary>
    /// <exception cref="ApiException">The call has been aborted, and must have no effect.</exception>
    public void BeginExecuting()
    {
        using (_lock.Enter())
        {
            if (_isAborted) throw new ApiException(ApiError.Busy);
            IsRepeatable = false;
        }

        SetTimeout(Timeout.InfiniteTimeSpan);
        _isExecuting = true;
        _permit?.MarkActive();
        _connection.AddExecutingCalls(1);
    }

    /// <summary>Marks the call as idle, before a wait that can be long.</summary>
    public void BeginWaiting()
    {
        _permit?.MarkIdle();
        _connection.AddExecutingCalls(_isExecuting ? -1 : 0);
        _isExecuting = false;
    }

    /// <summary>Releases the request, and limits the time until the client starts to read the response.</summary>
    public void BeginSending(long bytes)
    {
        ResponseBytes += bytes;
        Body?.Dispose();
        Body = null;
        Value = null;
        Memory?.BeginSending(Evict, _time);
        BeginWaiting();
        TimeSpan timeout = TransferTimeout.ForSize(ResponseBytes);
        if (bytes > 0) Volatile.Write(ref _overdueAt, GetTimestampAfter(timeout));
        if (!_hasClientRead) SetTimeout(timeout);
    }

    /// <summary>Records that the client has accepted a part of the response. Calls must not overlap.</summary>
    public void OnSent(int bytes)
    {
        if (ResponseBytes == 0) return;
        Memory?.OnSent(bytes);
        _bytesSinceProgress += bytes;

        // No other call can take a report's permit, so its holder gets no more time.
        if (_bytesSinceProgress < BatchReservation.MinProgressBytes || ReportPermit is not null) return;
        _bytesSinceProgress = 0;
        _hasClientRead = true;
        SetTimeout(TransferTimeout.StallTimeout);
    }

    /// <summary>Counts the response as aborted, if the call has started to send one.</summary>
    public void ReportAbortedResponse(string reason)
    {
        if (ResponseBytes > 0) _connection.AbortedResponses?.Report(reason);
    }

    /// <summary>
    /// Discards the rest of a refused upload, until the client ends it or the call times out or is evicted. If the
    /// status arrived during a write, a .NET client could report <c>CANCELLED</c> instead of the status.
    /// </summary>
    public async Task DiscardRequestAsync(PipeReader input)
    {
        _discardedRequest = input;
        BeginSending(0);
        try
        {
            ReadResult read;
            do
            {
                read = await input.ReadAsync();
                input.AdvanceTo(read.Buffer.End);
            }
            while (!read.IsCompleted && !read.IsCanceled);
        }
        catch (Exception exception) when (exception is IOException or OperationCanceledException)
        {
            // The client has cancelled the call, or has disconnected.
        }
        finally
        {
            _discardedRequest = null;
        }
    }

    /// <summary>Records that the whole response is buffered. The call is released once it has been sent.</summary>
    /// <param name="isCancelled">Whether the call was reset, so that its response will not be sent.</param>
    public void Finish(bool isCancelled)
    {
        BeginSending(0);
        if (!isCancelled) _connection.ResetGuard.OnCallCompleted();
        _ = ReleaseAsync(isCancelled);
    }

    private static Task ExcludeFromPool(object stream)
    {
        Http2StreamPooling.Exclude((IFeatureCollection)stream);
        return Task.CompletedTask;
    }

    private async Task ReleaseAsync(bool isCancelled)
    {
        if (isCancelled)
        {
            // Kestrel discards the response of a reset stream only when the connection can send again.
            await _connection.Flush.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _connection.EndStream(_streamId);
        }

        await _streamEnded;
        Memory?.Dispose();
        ReportPermit?.Dispose();
        _permit?.Dispose();
        _connection.Quota.Release();
    }

    private long GetTimestampAfter(TimeSpan timeout) => timeout == Timeout.InfiniteTimeSpan
        ? long.MaxValue
        : _time.GetTimestamp() + (long)(timeout.TotalSeconds * _time.TimestampFrequency);

    private void Evict() => Abort(AbortedResponseReporter.Contended);

    /// <summary>Resets the call, unless its response has been sent. It can be called on any thread.</summary>
    private void Abort(string reason)
    {
        // A refused upload needs no reset, because it ends with its status as soon as it stops discarding.
        if (_discardedRequest is { } input)
        {
            RequestBodyReader.CancelRead(input);
            return;
        }

        int errorCode;
        using (_lock.Enter())
        {
            if (_isAborted || _streamEnded.IsCompleted) return;
            _isAborted = true;
            errorCode = IsRepeatable ? RefusedStream : EnhanceYourCalm;
        }

        ReportAbortedResponse(reason);

        // On a connection that cannot send, a reset would neither reach the client nor free the response.
        if (_connection.Flush.IsCompleted) _stream.Reset(errorCode);
        else _connection.Abort();
        _connection.EndStream(_streamId);
    }
}

/// <summary>Keeps Kestrel from reusing the object of an HTTP/2 stream for a later call.</summary>
/// <remarks>
/// If a WINDOW_UPDATE frame arrives just as a large response completes, Kestrel can pool the stream while its output is
/// still marked as scheduled. The next call on that stream then never sends a response and never ends
/// (https://github.com/dotnet/aspnetcore/issues/53736). Kestrel has no setting for its stream pool, but does not pool
/// streams that are marked as aborted. Setting only that mark sends nothing to the client. On a runtime without the
/// field, this class does nothing.
/// </remarks>
internal static class Http2StreamPooling
{
    private const string StreamTypeName =
        "Microsoft.AspNetCore.Server.Kestrel.Core.Internal.Http.HttpProtocol, Microsoft.AspNetCore.Server.Kestrel.Core";

    private static readonly FieldInfo? AbortedField = Type.GetType(StreamTypeName, throwOnError: false)
        ?.GetField("_connectionAborted", BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic);

    /// <summary>Excludes a stream from the pool. Call this only after the whole response has been produced.</summary>
    /// <param name="stream">The features of the request, which Kestrel implements with its stream object.</param>
    public static void Exclude(IFeatureCollection stream)
    {
        if (AbortedField?.DeclaringType?.IsInstanceOfType(stream) is true) AbortedField.SetValue(stream, true);
    }
}
