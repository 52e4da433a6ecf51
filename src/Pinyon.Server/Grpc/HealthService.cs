using Grpc.Core;
using Grpc.Health.V1;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Reports;
using Pinyon.Server.Api;
using Pinyon.Server.Grpc.Calls;
using Pinyon.V1;
using ServingStatus = Grpc.Health.V1.HealthCheckResponse.Types.ServingStatus;

namespace Pinyon.Server.Grpc;

/// <summary>
/// Implements <c>grpc.health.v1.Health</c> with the node's readiness, as <c>/healthz/ready</c> reports it: a node that
/// is joining or leaving is not serving.
/// </summary>
internal sealed class HealthService(
    PinyonNode node, IHostApplicationLifetime lifetime, ShutdownSignal shutdown, TimeProvider time) : Health.HealthBase
{
    private static readonly TimeSpan WatchInterval = TimeSpan.FromMilliseconds(500);

    private readonly NodeHealthCheck _health = new(node, lifetime);

    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
    {
        ServingStatus status = GetStatus(request.Service);
        return status is ServingStatus.ServiceUnknown
            ? throw new RpcException(new Status(StatusCode.NotFound, "Ask for pinyon.v1.Cache, or name no service."))
            : Task.FromResult(new HealthCheckResponse { Status = status });
    }

    /// <summary>Sends the status and each change. Ends at shutdown, which the call would otherwise delay.</summary>
    public override async Task Watch(
        HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responseStream, ServerCallContext context)
    {
        GrpcCall.Of(context).BeginWaiting();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, shutdown.Token);
        ServingStatus? sent = null;
        while (!context.CancellationToken.IsCancellationRequested)
        {
            bool isLast = shutdown.Token.IsCancellationRequested;
            ServingStatus status = GetStatus(request.Service);
            if (status != sent) await responseStream.WriteAsync(new() { Status = status }, context.CancellationToken);
            if (isLast) throw new ApiException(ApiError.ShuttingDown);

            sent = status;
            await Task.Delay(WatchInterval, time, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private ServingStatus GetStatus(string service)
    {
        if (service.Length > 0 && service != Cache.Descriptor.FullName) return ServingStatus.ServiceUnknown;
        return _health.Status is MemberReport.Ready ? ServingStatus.Serving : ServingStatus.NotServing;
    }
}
