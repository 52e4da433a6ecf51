using Microsoft.Extensions.Primitives;
using Pinyon.Peering.Identity;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Access;

/// <summary>
/// Authenticates HTTP requests by their bearer token (RFC 6750), and determines their permissions. If no token file is
/// configured, every request has all permissions.
/// </summary>
internal sealed class ClientAccess : IDisposable
{
    private const string Scheme = "Bearer ";

    private readonly WatchedFiles<TokenList>? _tokens;

    /// <summary>Loads the token file and starts polling it for changes.</summary>
    /// <param name="file">
    /// The path of the token file, which is reloaded every second, or null to disable authentication.
    /// </param>
    /// <param name="logger">Receives one message each time the file changes.</param>
    /// <param name="time">The clock for the reload timer.</param>
    /// <exception cref="InvalidDataException">The token file cannot be read or is invalid.</exception>
    public ClientAccess(string? file, ILogger logger, TimeProvider time) =>
        _tokens = file is null
            ? null
            : new WatchedFiles<TokenList>([file], SmallFile.Load, read => TokenList.Parse(read[0]), logger, time);

    /// <summary>Whether a token file is configured, so that clients must authenticate.</summary>
    public bool HasTokens => _tokens is not null;

    /// <summary>
    /// Returns the permissions of a request, or null if authentication is enabled and the request's bearer token is
    /// missing or unknown.
    /// </summary>
    /// <param name="authorization">The request's <c>Authorization</c> header.</param>
    public Rights? RightsOf(StringValues authorization)
    {
        if (_tokens is null) return Rights.All;
        return authorization is [{ } text] && text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            ? _tokens.Current.RightsOf(text[Scheme.Length..].Trim())
            : null;
    }

    /// <summary>Stops polling the token file.</summary>
    public void Dispose() => _tokens?.Dispose();
}
