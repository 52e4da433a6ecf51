using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Store;

namespace Pinyon.Server;

/// <summary>
/// Converts expected startup exceptions to error messages for the user. These are errors that the configuration check
/// cannot detect, such as a port or memory that became unavailable after the check, or options that only the node
/// validates.
/// </summary>
internal static class StartupErrors
{
    /// <summary>
    /// Returns the error messages for an expected startup exception. Returns an empty list for any other exception,
    /// which should be allowed to propagate with its stack trace.
    /// </summary>
    public static IReadOnlyList<string> GetMessages(Exception exception) => exception switch
    {
        OptionsValidationException invalidOptions => [.. invalidOptions.Failures],
        StartupException startup => [startup.Reason],
        MemoryNotAvailableException or InvalidDataException or NameConflictException => [exception.Message],
        IOException { InnerException: AddressInUseException } addressInUse => [addressInUse.Message],
        AddressInUseException or SocketException => [$"The node cannot listen: {exception.Message}"],
        _ => [],
    };
}
