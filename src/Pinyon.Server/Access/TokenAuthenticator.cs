using System.Buffers.Text;
using System.Text;
using Microsoft.Extensions.Primitives;
using Pinyon.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Access;

/// <summary>
/// Authenticates HTTP requests by their token, and determines their permissions. If no token file is configured, a
/// request has all permissions, or none if it comes from a public address.
/// </summary>
/// <remarks>
/// A token is valid only while the file demonstrably lists it. At startup, any mistake in the file is an error. After a
/// change, a malformed line grants nothing, and a file that cannot be read grants nothing to anyone.
/// <para>
/// A token is a bearer token (RFC 6750), or the password of Basic authentication (RFC 7617). A browser would remember
/// such a password and add it to requests that other sites cause, so it is neither asked for one nor may send one.
/// </para>
/// </remarks>
internal sealed partial class TokenAuthenticator : IDisposable
{
    private const string BearerScheme = "Bearer ";
    private const string BasicScheme = "Basic ";
    private const int MaxListedGroups = 10;

    private readonly string? _file;
    private readonly IEnumerable<string> _groups;
    private readonly ILogger _logger;
    private readonly FileReloader<TokenList>? _tokens;

    /// <summary>Loads the token file and starts polling it for changes.</summary>
    /// <param name="file">
    /// The path of the token file, which is reloaded every second, or null to disable authentication.
    /// </param>
    /// <param name="groups">The names of the node's cache groups, which are enumerated at each change.</param>
    /// <param name="logger">Receives a message each time the file changes.</param>
    /// <param name="time">The clock for the reload timer.</param>
    /// <exception cref="InvalidDataException">The token file cannot be read or is invalid.</exception>
    public TokenAuthenticator(string? file, IEnumerable<string> groups, ILogger logger, TimeProvider time)
    {
        _file = file;
        _groups = groups;
        _logger = new NonThrowingLogger(logger);
        if (file is null) return;
        _tokens = new FileReloader<TokenList>([file], SmallFile.Load, Parse, logger, time)
        {
            OnUnusable = error => Replace(TokenList.FromError(error)),
        };
        if (Problem is { } problem) LogWarning(_logger, problem);
    }

    /// <summary>Whether a token file is configured, so that clients must authenticate.</summary>
    public bool IsEnabled => _tokens is not null;

    /// <inheritdoc cref="HttpSecurity.RefusesPublicClients"/>
    public bool RefusesPublicClients { get; init; }

    /// <inheritdoc cref="HttpSecurity.IgnoresForwardedHeaders"/>
    public bool IgnoresForwardedHeaders { get; init; }

    /// <summary>Counts and logs the unknown tokens of all ports.</summary>
    public WrongTokenReporter? WrongTokens { get; init; }

    /// <summary>The most recently loaded tokens, or null if no token file is configured.</summary>
    public TokenList? Tokens => _tokens?.Current;

    /// <summary>What is wrong with the token file, for health reports, or null.</summary>
    public string? Problem => Tokens is { } tokens ? DescribeError(tokens) : null;

    /// <summary>A warning about groups that the token file names but the node does not have, or null.</summary>
    public string? UnknownGroupsWarning => _tokens is null ? null : DescribeUnknownGroups(_tokens.Current);

    /// <summary>Returns the permissions of a request, and reports its token if that is unknown.</summary>
    /// <param name="context">The request.</param>
    /// <param name="protocol">The name of the request's protocol, for the log.</param>
    public ClientGrant Authenticate(HttpContext context, string protocol)
    {
        ConnectionInfo connection = context.Connection;
        IHeaderDictionary headers = context.Request.Headers;
        if (RefusesPublicClients && FindPublicClient(connection, headers) is { } refused) return refused;
        if (IsEnabled && IsBasicFromBrowser(headers)) return ClientGrant.BasicFromBrowser;

        ClientGrant grant = Authenticate(headers.Authorization);
        if (grant != ClientGrant.UnknownToken) return grant;
        WrongTokens?.Report(protocol, connection.RemoteIpAddress);
        return GetCredentials(headers.Authorization, BasicScheme) is null ? grant : ClientGrant.UnknownPassword;
    }

    /// <summary>Returns the permissions of a request, which are empty if its token is missing or unknown.</summary>
    /// <param name="authorization">The request's <c>Authorization</c> header.</param>
    public ClientGrant Authenticate(StringValues authorization)
    {
        if (_tokens is null) return ClientGrant.Unlimited;
        if (_tokens.Current.IsUnusable) return ClientGrant.UnusableTokenFile;
        if (authorization.Count == 0) return ClientGrant.MissingToken;
        string? token = GetCredentials(authorization, BearerScheme) ?? GetBasicPassword(authorization);
        return token is null ? ClientGrant.UnknownToken : _tokens.Current.GetGrant(token);
    }

    /// <summary>Stops polling the token file.</summary>
    public void Dispose() => _tokens?.Dispose();

    private static string? GetCredentials(StringValues authorization, string scheme) =>
        authorization is [{ } text] && text.StartsWith(scheme, StringComparison.OrdinalIgnoreCase)
            ? text[scheme.Length..].Trim()
            : null;

    private static string? GetBasicPassword(StringValues authorization) =>
        GetCredentials(authorization, BasicScheme) is { } encoded && Base64.IsValid(encoded)
            ? Encoding.UTF8.GetString(Convert.FromBase64String(encoded)).Split(':', 2).ElementAtOrDefault(1)
            : null;

    private static bool IsBasicFromBrowser(IHeaderDictionary headers) =>
        GetCredentials(headers.Authorization, BasicScheme) is not null
        && (headers.ContainsKey("Origin") || headers.ContainsKey("Sec-Fetch-Site"));

    private static ClientGrant? FindForwardedClient(IHeaderDictionary headers, string name, string prefix) =>
        headers.TryGetValue(name, out StringValues lines) && ForwardedHeaderParser.HasPublicClient(lines, prefix)
            ? new ClientGrant([]) { Denial = AccessDenial.ForwardedClient(name) }
            : null;

    private ClientGrant? FindPublicClient(ConnectionInfo connection, IHeaderDictionary headers)
    {
        if (PublicClientDetector.IsPublic(connection.RemoteIpAddress, connection.LocalIpAddress))
        {
            return ClientGrant.PublicClient;
        }

        if (IgnoresForwardedHeaders) return null;
        return FindForwardedClient(headers, "X-Forwarded-For", prefix: "")
            ?? FindForwardedClient(headers, "Forwarded", prefix: "for=");
    }

    private TokenList Parse(byte[][] files)
    {
        var tokens = TokenList.Parse(files[0]);
        if (_tokens is not null) return Replace(tokens);

        // At startup, errors and warnings are reported with those about the other settings.
        return tokens.Error is { } error ? throw new InvalidDataException(error) : tokens;
    }

    private TokenList Replace(TokenList tokens)
    {
        if (DescribeError(tokens) is { } problem) LogWarning(_logger, problem);
        if (DescribeUnknownGroups(tokens) is { } warning) LogWarning(_logger, warning);
        Tokens!.ReplaceWith(tokens);
        return tokens;
    }

    private string? DescribeError(TokenList tokens) => tokens switch
    {
        { IsUnusable: true } =>
            $"All tokens are refused, because the token file cannot be used: {tokens.Error ?? "it lists no token"}.",
        { Error: null } => null,
        _ => $"The malformed lines of the token file {_file} grant nothing: {tokens.Error}.",
    };

    // An unknown group is not an error, because a token file can be deployed before the group that it names.
    private string? DescribeUnknownGroups(TokenList tokens)
    {
        IEnumerable<string> known = _groups.Concat(DatabaseNames.All);
        string[] unknown = [.. tokens.Groups.Except(known, StringComparer.Ordinal).Take(MaxListedGroups)];
        if (unknown.Length == 0) return null;
        return $"The token file names cache groups that this node does not have: '{string.Join("', '", unknown)}'. "
            + "Unless .NET clients declare them, correct the names, which are case-sensitive, or add the groups.";
    }

    [LoggerMessage(1, LogLevel.Warning, "{Warning}")]
    private static partial void LogWarning(ILogger logger, string warning);
}
