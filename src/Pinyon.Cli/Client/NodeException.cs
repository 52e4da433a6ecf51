using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Client;

/// <summary>The node answered with an error, or did not answer.</summary>
internal sealed class NodeException : CommandException
{
    private const string AddressHint = "Set --node or PINYON_NODE to the HTTP address of a running node.";
    private const string PortHint = "Set --node or PINYON_NODE to the node's --http port, not its gRPC or peer port.";

    private NodeException(ExitCode exitCode, string message, string? hint)
        : base(exitCode, message, hint)
    {
    }

    /// <summary>The HTTP status, or null if no complete response arrived.</summary>
    public int? Status { get; private init; }

    /// <summary>The API's error code, such as <c>key_not_found</c>, or null.</summary>
    public string? Code { get; private init; }

    /// <summary>Returns whether an exception means that a connection failed or timed out.</summary>
    public static bool IsConnectionError(Exception exception) =>
        exception is HttpRequestException or IOException or OperationCanceledException;

    /// <summary>Describes an error response.</summary>
    /// <param name="address">The node's address.</param>
    /// <param name="status">The status of the response.</param>
    /// <param name="problem">The body of the response, or null if the body is not in the API's format.</param>
    public static NodeException FromResponse(string address, HttpStatusCode status, Problem? problem)
    {
        (ExitCode exitCode, string? hint) = (problem?.Code, (int)status) switch
        {
            (_, 401) => (ExitCode.Denied, "Set PINYON_TOKEN or --token-file to a token that the node accepts."),
            (_, 403) => (ExitCode.Denied, null),
            (_, 408 or 503 or 504) => (ExitCode.Unavailable, "'pinyon doctor' checks the cluster."),
            (null, 400) => (ExitCode.Failed, PortHint),
            ("path_not_found", _) when address.EndsWith("/v1", StringComparison.Ordinal) =>
                (ExitCode.Failed, "Remove /v1 from --node or PINYON_NODE, because the command adds it."),
            (null or "path_not_found", _) => (ExitCode.Failed, AddressHint),
            ("key_not_found", _) => (ExitCode.NotFound, null),
            ("group_not_found", _) =>
                (ExitCode.Usage, "Select a group with --group or PINYON_GROUP. The server's --groups defines them."),
            (_, 400) => (ExitCode.Usage, null),
            (_, 412) => (ExitCode.ConditionFailed, null),
            _ => (ExitCode.Failed, null),
        };
        string message = problem?.Detail ?? $"{address} answered with the HTTP status {(int)status} ({status}).";
        return new NodeException(exitCode, message, hint) { Status = (int)status, Code = problem?.Code };
    }

    /// <summary>Describes a request that HTTP cannot carry, as if the node had refused it with status 400.</summary>
    public static NodeException FromInvalidRequest(string message) =>
        new(ExitCode.Usage, message, hint: null) { Status = (int)HttpStatusCode.BadRequest };

    /// <summary>Describes a successful response whose content is not what the API specifies.</summary>
    public static NodeException FromInvalidResponse(string address) =>
        new(ExitCode.Failed, $"The response of {address} is not in the format of Pinyon's REST API.", AddressHint);

    /// <summary>Describes a connection error in the body of a file, for which the node cannot send a reason.</summary>
    public static NodeException FromAbortedDownload(long received, long length, TimeSpan timeout, Exception exception)
    {
        string message = $"The download broke off after {Quantity.FormatSize(received)} of "
            + $"{Quantity.FormatSize(length)}";
        return exception is OperationCanceledException
            ? new NodeException(
                ExitCode.Unavailable,
                $"{message}, because nothing arrived for {Quantity.FormatDuration(timeout)}.",
                "If the origin is slow, set a longer --timeout.")
            : new NodeException(
                ExitCode.Unavailable,
                $"{message}.",
                "The file has changed, its origin or the node has failed, or --no-load has met a missing slice.");
    }

    /// <summary>Describes an exception for which <see cref="IsConnectionError"/> is true.</summary>
    public static NodeException FromConnectionError(string address, TimeSpan timeout, Exception exception)
    {
        Exception cause = exception.GetBaseException();
        string reason = (cause is SocketException ? cause.Message.Split(" (")[0] : cause.Message).TrimEnd('.');
        (string message, string hint) = exception switch
        {
            OperationCanceledException => (
                $"{address} did not answer within {Quantity.FormatDuration(timeout)}.",
                "Try another --node, or a longer --timeout."),
            HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => (
                $"Cannot establish TLS with {address}: {reason}.",
                cause is AuthenticationException && reason.Contains("certificate", StringComparison.Ordinal)
                    ? "Give the node's CA with --ca-file, and use a host name that its certificate contains."
                    : "If the node runs without --http-cert, begin its address with http://."),
            HttpRequestException
            {
                HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError,
            } => ($"Cannot connect to {address}: {reason}.", AddressHint),
            HttpRequestException when address.StartsWith("http:", StringComparison.Ordinal) => (
                $"The connection to {address} ended without a valid response.",
                "Check that the node is running. If it uses TLS, begin its address with https://."),
            _ => ($"The connection to {address} broke: {reason}.", "Check that the node is running, and try again."),
        };
        return new NodeException(ExitCode.Unavailable, message, hint);
    }
}
