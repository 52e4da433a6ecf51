using Grpc.Core;
using Pinyon.Server.Access;
using Pinyon.Server.Api;

namespace Pinyon.Server.Grpc;

/// <summary>Converts the errors that the server's APIs share to gRPC statuses, and logs failed calls.</summary>
/// <param name="logger">Receives the details of failures. Clients are told only the kind of failure.</param>
internal sealed partial class GrpcErrorMapper(ILogger<GrpcErrorMapper> logger)
{
    /// <summary>The trailer that has the <see cref="ApiError.Code"/> of a failed call.</summary>
    public const string CodeTrailer = "pinyon-error-code";

    /// <summary>Returns the status of an error. It is <c>UNAVAILABLE</c> exactly if the call can be repeated.</summary>
    public static StatusCode GetStatusCode(ApiError error)
    {
        if (error.IsRetryable) return StatusCode.Unavailable;
        if (error == ApiError.Overflow) return StatusCode.OutOfRange;
        if (error == ApiError.LoadFailed) return StatusCode.Unknown;
        return error.Status switch
        {
            StatusCodes.Status400BadRequest => StatusCode.InvalidArgument,
            StatusCodes.Status401Unauthorized => StatusCode.Unauthenticated,
            StatusCodes.Status403Forbidden => StatusCode.PermissionDenied,
            StatusCodes.Status404NotFound => StatusCode.NotFound,
            StatusCodes.Status409Conflict => StatusCode.FailedPrecondition,
            StatusCodes.Status413PayloadTooLarge => StatusCode.ResourceExhausted,
            StatusCodes.Status415UnsupportedMediaType => StatusCode.Unimplemented,
            StatusCodes.Status416RangeNotSatisfiable => StatusCode.OutOfRange,
            StatusCodes.Status504GatewayTimeout => StatusCode.DeadlineExceeded,
            StatusCodes.Status507InsufficientStorage => StatusCode.ResourceExhausted,
            _ => StatusCode.Internal,
        };
    }

    /// <summary>Throws the error for a refused token. Does nothing if <paramref name="denial"/> is null.</summary>
    public static void ThrowIfDenied(AccessDenial? denial)
    {
        if (denial is not null) throw new ApiException(ApiError.FromStatus(denial.Status), denial.Message);
    }

    /// <summary>Logs the exception that ended a call, and returns the status and trailers for the client.</summary>
    /// <param name="exception">The exception.</param>
    /// <param name="isCancelled">Whether the call was cancelled, by its client, its deadline or the node.</param>
    public RpcException ToRpcException(Exception exception, bool isCancelled)
    {
        if (exception is RpcException status) return status;
        if (isCancelled || exception is OperationCanceledException) return new RpcException(Status.DefaultCancelled);

        ApiException failure = ToApiException(exception);
        return new RpcException(
            new Status(GetStatusCode(failure.Error), failure.Message), [new(CodeTrailer, failure.Error.Code)]);
    }

    /// <summary>Logs a failure of the cache, whose message is not sent to the client.</summary>
    public void Log(CacheException exception)
    {
        bool isClientError = ApiError.From(exception.Failure).Status < StatusCodes.Status500InternalServerError;
        LogFailed(logger, isClientError ? LogLevel.Debug : LogLevel.Warning, exception.Message);
    }

    private ApiException ToApiException(Exception exception)
    {
        switch (exception)
        {
            case ApiException failure:
                if (failure.InnerException is CacheException cause) Log(cause);
                return failure;
            case CacheException cacheFailure:
                Log(cacheFailure);
                var error = ApiError.From(cacheFailure.Failure);
                return new ApiException(error, error.Explain(cacheFailure));
            case BadHttpRequestException rejection:
                return new ApiException(ApiError.FromStatus(rejection.StatusCode), rejection.Message);
            case IOException:
                LogFailed(logger, LogLevel.Debug, exception.Message);
                return new ApiException(ApiError.OwnerUnreachable, ApiException.IncompleteValueMessage);
            case OutOfMemoryException:
                LogOutOfMemory(logger);
                return new ApiException(ApiError.Busy, ApiException.OutOfMemoryMessage);
            default:
                LogUnexpectedError(logger, exception);
                return new ApiException(ApiError.Internal);
        }
    }

    [LoggerMessage(1, LogLevel.Error, "A client's gRPC call failed with an unexpected exception.")]
    private static partial void LogUnexpectedError(ILogger logger, Exception exception);

    [LoggerMessage(EventId = 2, Message = "A client's gRPC call failed: {Reason}")]
    private static partial void LogFailed(ILogger logger, LogLevel level, string reason);

    [LoggerMessage(3, LogLevel.Warning,
        "A client's gRPC call failed because the heap is full. Lower --memory, or add memory.")]
    private static partial void LogOutOfMemory(ILogger logger);
}
