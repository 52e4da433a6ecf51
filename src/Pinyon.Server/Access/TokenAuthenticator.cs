using Microsoft.Extensions.Primitives;
using Pinyon.Peering.Identity;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Access;

/// <summary>
/// Authenticates HTTP requests by their bearer token (RFC 6750), and determines their permissions. If no token file is
/// configured, every request has all permissions.
/// </summary>
internal sealed class TokenAuthenticator : IDisposable
{
    private const string Scheme = "Bearer ";

    private readonly FileReloader<TokenList>? _tokens;

    /// <summary>Loads the token file and starts polling it for changes.</summary>
    /// <param name="file">
    /// The path of the token file, which is reloaded every second, or null to disable authentication.
    /// </param>
    /// <param name="logger">Receives one message each time the file changes.</param>
    /// <param name="time">The clock for the reload timer.</param>
    /// <exception cref="InvalidDataException">The token file cannot be read or is invalid.</exception>
    public TokenAuthenticator(string? file, ILogger logger, TimeProvider time) =>
        _tokens = file is null
            ? null
            : new FileReloader<TokenList>(
                [file], SmallFile.Load, contents => TokenList.Parse(contents[0]), logger, time);

    /// <summary>Whether a token file is configured, so that clients must authenticate.</summary>
    public bool IsEnabled => _tokens is not null;

    /// <summary>
    /// Returns the permissions of a request, or null if authentication is enabled and the request's bearer token is
    /// missing or unknown.
    /// </summary>
    /// <param name="authorization">The request's <c>Authorization</c> header.</param>
    public ClientPermissions? GetPermissions(StringValues authorization)
    {
        if (_tokens is null) return ClientPermissions.All;
        return authorization is [{ } text] && text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            ? _tokens.Current.GetPermissions(text[Scheme.Length..].Trim())
            : null;
    }

    /// <summary>Stops polling the token file.</summary>
    public void Dispose() => _tokens?.Dispose();
}
