using Pinyon.Values;

namespace Pinyon.Server.Api;

/// <summary>
/// A kind of error that the server reports to clients. The static members are the complete table of errors, which the
/// REST API and the gRPC API share. docs/server/http-reference.md documents the table.
/// </summary>
/// <param name="Code">The stable identifier by which programs recognize the error.</param>
/// <param name="Status">The HTTP status code.</param>
/// <param name="IsRetryable">Whether the same request is safe to repeat and can succeed later.</param>
/// <param name="Message">The explanation that is sent if there is no more specific one.</param>
internal sealed record ApiError(string Code, int Status, bool IsRetryable, string Message)
{
    // This list is declared first, because the initializers of the errors add to it.
    private static readonly List<ApiError> Table = [];

    public static readonly ApiError InvalidArgument = Permanent("invalid_argument", 400, "The request is malformed.");

    public static readonly ApiError Unauthenticated =
        Permanent("unauthenticated", 401, "The token is missing or not valid.");

    public static readonly ApiError PermissionDenied =
        Permanent("permission_denied", 403, "The client is not allowed to make this request.");

    public static readonly ApiError KeyNotFound = Permanent("key_not_found", 404, "The key has no entry.");

    public static readonly ApiError GroupNotFound = Permanent("group_not_found", 404, "The node has no such group.");

    public static readonly ApiError PathNotFound =
        Permanent("path_not_found", 404, "The API has no such path. /v1/openapi.json lists all paths.");

    public static readonly ApiError MethodNotAllowed =
        Permanent("method_not_allowed", 405, "The path does not support the method.");

    public static readonly ApiError UploadTimedOut = Transient("upload_timed_out", 408, "The body arrived too slowly.");

    public static readonly ApiError LeaseRefused = Permanent(
        "lease_refused", 409, "The lease has ended, or the key was written or invalidated. Read the key again.");

    public static readonly ApiError NotANumber =
        Permanent("not_a_number", 409, "The value is not a 64-bit decimal integer.");

    public static readonly ApiError Overflow = Permanent("overflow", 409, "The sum does not fit into 64 bits.");

    public static readonly ApiError WrongType =
        Permanent("wrong_type", 409, "The key holds a Redis collection. Use a Redis client, or collections=true.");

    public static readonly ApiError ConditionFailed =
        Permanent("condition_failed", 412, "The key's entry does not meet the condition of the request.");

    public static readonly ApiError TooLarge =
        Permanent("too_large", 413, "The value is too large for the key's owner to store.");

    public static readonly ApiError ResponseFull = Permanent(
        "response_full", 413, "The value does not fit into the response to this batch. Read the key separately.");

    public static readonly ApiError UnsupportedMediaType =
        Permanent("unsupported_media_type", 415, "The body has a content encoding. Send it without one.");

    public static readonly ApiError RangeNotSatisfiable =
        Permanent("range_not_satisfiable", 416, "The range contains no byte of the value.");

    public static readonly ApiError Internal =
        Permanent("internal", 500, "The node failed to process the request. See its log for the reason.");

    public static readonly ApiError LoadFailed = Permanent("load_failed", 502, "The value could not be loaded.");

    public static readonly ApiError InvalidReply =
        Permanent("invalid_reply", 502, "The key's owner sent an invalid reply.");

    public static readonly ApiError GroupUnavailable =
        Permanent("group_unavailable", 502, "The key's owner cannot store this group.");

    public static readonly ApiError OwnerUnreachable =
        Transient("owner_unreachable", 503, "The key's owner cannot be reached.");

    public static readonly ApiError OwnershipConflict =
        Transient("ownership_conflict", 503, "The nodes do not agree on who owns the key. Try again.");

    public static readonly ApiError UpdateRefused = Transient(
        "update_refused",
        503,
        "The update was not applied, because the key's owner is silent, or fewer nodes than --min-members answer. "
        + "Try again.");

    public static readonly ApiError Busy = Transient("busy", 503, "Too many requests are waiting. Try again.");

    public static readonly ApiError NotJoined = Transient(
        "not_joined",
        503,
        "The node has not joined its cluster yet, or is cut off from most of it. Nothing was applied. Use another "
        + "node, or retry when enough members are reachable.");

    public static readonly ApiError ShuttingDown =
        Transient("shutting_down", 503, "The node is shutting down. Send the request to another node.");

    public static readonly ApiError TimedOut = Transient("timed_out", 504, "The request timed out.");

    public static readonly ApiError NotAppliedInTime = Transient(
        "not_applied_in_time", 504, "The write reached the key's owner after its deadline, and was not applied.");

    public static readonly ApiError OutcomeUnknown = Permanent(
        "outcome_unknown", 504, "The write may or may not have been applied. Read the key before you retry.");

    public static readonly ApiError OutOfMemory = Permanent(
        "out_of_memory",
        507,
        "The group is full on the key's owner or replica, and may not evict entries. Delete keys, or add memory.");

    public static IReadOnlyList<ApiError> All => Table;

    /// <summary>Returns the error for a failed cache operation.</summary>
    public static ApiError From(CacheFailure failure) => failure switch
    {
        CacheFailure.OwnerUnreachable => OwnerUnreachable,
        CacheFailure.TimedOut => TimedOut,
        CacheFailure.TooLarge => TooLarge,
        CacheFailure.NotAppliedInTime => NotAppliedInTime,
        CacheFailure.OwnershipConflict => OwnershipConflict,
        CacheFailure.NoSuchGroup => GroupUnavailable,
        CacheFailure.LoadFailed => LoadFailed,
        CacheFailure.Busy => Busy,
        CacheFailure.OutcomeUnknown => OutcomeUnknown,
        CacheFailure.NotANumber => NotANumber,
        CacheFailure.Overflow => Overflow,
        CacheFailure.WrongType => WrongType,
        CacheFailure.OutOfMemory => OutOfMemory,
        CacheFailure.NotJoined => NotJoined,
        CacheFailure.UpdateRefused => UpdateRefused,
        _ => InvalidReply,
    };

    /// <summary>Returns the explanation for a client, which for a failed load includes the cause.</summary>
    public string Explain(CacheException failure)
    {
        if (failure.Message is FileDescription.NotAValueMessage) return failure.Message;
        return this == LoadFailed && LoadFailureCauses.Find(failure.Message) is { } cause
            ? $"{Message} {cause}"
            : Message;
    }

    /// <summary>Returns the error for one key of a batch get.</summary>
    public static ApiError FromBatchRead(CacheFailure failure) =>
        failure is CacheFailure.TooLarge ? ResponseFull : From(failure);

    /// <summary>
    /// Returns the error for a failure of which only the HTTP status is known, such as a request that the web server or
    /// a limiter has rejected.
    /// </summary>
    public static ApiError FromStatus(int status) => status switch
    {
        401 => Unauthenticated,
        403 => PermissionDenied,
        404 => PathNotFound,
        405 => MethodNotAllowed,
        408 => UploadTimedOut,
        413 => TooLarge,
        415 => UnsupportedMediaType,
        502 => InvalidReply,
        503 => Busy,
        < 500 => InvalidArgument,
        _ => Internal,
    };

    private static ApiError Permanent(string code, int status, string message) =>
        Add(new ApiError(code, status, IsRetryable: false, message));

    private static ApiError Transient(string code, int status, string message) =>
        Add(new ApiError(code, status, IsRetryable: true, message));

    private static ApiError Add(ApiError error)
    {
        Table.Add(error);
        return error;
    }
}
