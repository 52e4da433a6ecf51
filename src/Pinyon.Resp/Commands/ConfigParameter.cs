using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>One parameter of CONFIG GET and CONFIG SET.</summary>
/// <param name="Name">The parameter's name in Redis.</param>
/// <param name="Read">Returns the value for a session, which can depend on its port and database.</param>
/// <param name="Prepare">Checks a new value without setting it.</param>
internal sealed record ConfigParameter(
    string Name, Func<RespSession, string> Read, Func<RespSession, string, ConfigChange> Prepare)
{
    /// <summary>The permission for the whole node that a client needs to set the parameter.</summary>
    public RespPermissions Permission { get; init; } = RespPermissions.Admin;
}
