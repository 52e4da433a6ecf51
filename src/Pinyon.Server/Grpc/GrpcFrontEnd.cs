using System.Diagnostics;
using System.Globalization;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Grpc.Calls;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Telemetry;

namespace Pinyon.Server.Grpc;

/// <summary>
/// The entry point for all requests to the gRPC port. It admits a call, checks its token and reads its request, and
/// then passes it to the <see cref="GrpcApplication"/>.
/// </summary>
/// <param name="application">Hosts the gRPC services.</param>
/// <param name="requests">Reads requests within the memory budgets.</param>
/// <param name="tokens">Determines the permissions of each call.</param>
/// <param name="errors">Converts exceptions to statuses.</param>
/// <param name="node">Counts the calls of each client.</param>
/// <param name="maxCalls">The maximum number of concurrent calls on all connections.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class GrpcFrontEnd(
    GrpcApplication application,
    GrpcRequestReader requests,
    TokenAuthenticator tokens,
    GrpcErrorMapper errors,
    PinyonNode node,
    int maxCalls,
    TimeProvider time)
{
    private const string ContentType = "application/grpc";

    /// <summary>The maximum total length of the names and values of a call's headers.</summary>
    private const int MaxMetadataBytes = 8 << 10;

    /// <summary>The size of a response, in bytes, from which Kestrel makes a flush wait for the client.</summary>
    private const int LargeResponseBytes = 4 << 10;

    private static readonly TimeSpan ReflectionTimeout = TimeSpan.FromSeconds(60);

    private readonly ClientConnectionLimiter _calls = new(maxCalls);

    /// <summary>The number of calls that have been admitted and whose responses have not been sent.</summary>
    public int CallCount => _calls.Count;

    /// <summary>Handles one request, including any exception.</summary>
    public async Task HandleAsync(HttpContext context, GrpcConnection connection)
    {
        var call = new GrpcCall(context, connection, time);
        try
        {
            int metadataBytes = GetMetadataBytes(context.Request);
            connection.Permit?.Charge(sizeof(char) * Math.Max(metadataBytes - MaxMetadataBytes, 0));
            if (!call.TryAdmit(_calls)) throw new ApiException(ApiError.Busy);
            if (metadataBytes > MaxMetadataBytes) throw TooMuchMetadata();
            if (IsGrpc(context.Request)) await ServeAsync(context, call, connection);
            else await RefuseOtherProtocolAsync(context.Response);
        }
        catch (Exception exception)
        {
            // After the response has started, the library has set the status, or the call has been reset.
            if (context.Response.HasStarted) return;
            WriteError(
                context.Response, errors.ToRpcException(exception, context.RequestAborted.IsCancellationRequested));
            if (IsUpload(context.Request)) await call.DiscardRequestAsync(context.Request.BodyReader);
        }
        finally
        {
            if (call.RequiredPermissions is ClientPermissions.Read or ClientPermissions.Write)
            {
                string? client = call.Grant.GetClientName(context);
                node.Api.ClientLoads.Record("grpc", client, new(1, call.RequestBytes, call.ResponseBytes));
            }

            call.Finish(context.RequestAborted.IsCancellationRequested);
        }
    }

    private async Task ServeAsync(HttpContext context, GrpcCall call, GrpcConnection connection)
    {
        // 1. Refuse what can be refused without reading the request. Its group is checked after parsing.
        GrpcMethod method = FindMethod(context.Request);
        call.IsRepeatable = !method.Descriptor.IsClientStreaming;
        if (method.Permissions is { } required)
        {
            call.Grant = tokens.Authenticate(context, "gRPC");
            if (call.Grant.IsAuthenticated) connection.Permit?.MarkAuthenticated();
            call.RequiredPermissions = required;
            GrpcErrorMapper.ThrowIfDenied(call.Grant.CheckAnyGroup(required));
        }

        using CancellationTokenRegistration withdrawal = call.Grant.AbortIfWithdrawn(context);

        // 2. Read the request. Reflection is a dialog of small messages, which the library reads one at a time.
        bool isReflection = method.Descriptor is { IsClientStreaming: true, IsServerStreaming: true };
        if (isReflection) call.SetTimeout(ReflectionTimeout);
        else await requests.ReadAsync(context, call, method);

        // 3. Execute the method.
        using (Activity? span = method.Permissions is null ? null : RequestTracing.StartCall(context, method.FullName))
        {
            await application.InvokeAsync(context);
        }

        call.ResponseValue?.Dispose();

        // 4. Wait while a large response is sent. Once this method has returned, Kestrel no longer reports that the
        //    client has cancelled the call.
        if (call.ResponseBytes >= LargeResponseBytes) await context.Response.BodyWriter.FlushAsync();
    }

    private static bool IsGrpc(HttpRequest request)
    {
        ReadOnlySpan<char> mediaType = request.ContentType;
        if (mediaType.IndexOf(';') is >= 0 and int end) mediaType = mediaType[..end];
        return HttpMethods.IsPost(request.Method) && mediaType is ContentType or $"{ContentType}+proto";
    }

    private static bool IsUpload(HttpRequest request) =>
        GrpcMethods.ByPath.GetValueOrDefault(request.Path.Value ?? "")?.Descriptor
            is { IsClientStreaming: true, IsServerStreaming: false };

    private static GrpcMethod FindMethod(HttpRequest request) =>
        GrpcMethods.ByPath.GetValueOrDefault(request.Path.Value ?? "") ?? throw new RpcException(
            new Status(StatusCode.Unimplemented, "The node has no such method. Its service is pinyon.v1.Cache."));

    private static int GetMetadataBytes(HttpRequest request)
    {
        string target = request.HttpContext.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        int length = request.Method.Length + target.Length;
        foreach ((string name, StringValues values) in request.Headers)
        {
            foreach (string? value in values) length += name.Length + (value?.Length ?? 0);
        }

        return length;
    }

    private static ApiException TooMuchMetadata() =>
        new(ApiError.TooLarge, $"The metadata of a call has at most {MaxMetadataBytes} bytes.");

    private static Task RefuseOtherProtocolAsync(HttpResponse response)
    {
        response.StatusCode = StatusCodes.Status415UnsupportedMediaType;
        response.ContentType = "text/plain";
        return response.WriteAsync(GrpcEndpoint.WrongProtocolMessage);
    }

    /// <summary>Sets a response that consists of a status ("Trailers-Only"). It is sent when the call ends.</summary>
    private static void WriteError(HttpResponse response, RpcException error)
    {
        response.ContentType = ContentType;
        response.Headers.GrpcStatus = ((int)error.StatusCode).ToString(CultureInfo.InvariantCulture);
        response.Headers.GrpcMessage = Uri.EscapeDataString(error.Status.Detail);
        foreach (Metadata.Entry trailer in error.Trailers) response.Headers[trailer.Key] = trailer.Value;
    }
}
