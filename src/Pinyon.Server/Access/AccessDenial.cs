namespace Pinyon.Server.Access;

/// <summary>The reason for refusing a request because of its bearer token, as RFC 6750 specifies.</summary>
/// <param name="Status">401 if the token is missing or unknown, or 403 if the client lacks a permission.</param>
/// <param name="Challenge">The value of the <c>WWW-Authenticate</c> header, or null if no token would help.</param>
/// <param name="Message">The explanation for the client. It never names a cache group.</param>
internal sealed record AccessDenial(int Status, string? Challenge, string Message)
{
    public static AccessDenial UnknownToken { get; } =
        new(StatusCodes.Status401Unauthorized, "Bearer error=\"invalid_token\"", "The token is not valid.");

    public static AccessDenial UnknownPassword { get; } =
        UnknownToken with { Message = "The password is no valid token. Send the token as the password, not the user." };

    public static AccessDenial UnusableTokenFile { get; } = new(
        StatusCodes.Status401Unauthorized,
        "Bearer",
        "This node refuses all tokens, because it cannot use its token file. The node's log says why.");

    public static AccessDenial BasicFromBrowser { get; } = new(
        StatusCodes.Status401Unauthorized,
        "Bearer",
        "A browser cannot use Basic authentication. Send the token in the header 'Authorization: Bearer TOKEN'.");

    public static AccessDenial PublicClient { get; } =
        new(StatusCodes.Status403Forbidden, Challenge: null, PublicClientDetector.RefusalMessage);

    /// <summary>Creates the denial for a request in which a proxy's header names a public client.</summary>
    public static AccessDenial ForwardedClient(string header) => new(
        StatusCodes.Status403Forbidden,
        Challenge: null,
        $"The header {header} has a public address, and this node has no tokens. Start it with --tokens, or with "
            + "--ignore-forwarded if the proxy admits only trusted clients.");

    public static AccessDenial MissingToken(ClientPermissions required) => new(
        StatusCodes.Status401Unauthorized,
        "Bearer",
        $"This request needs a token{(required is ClientPermissions.None ? "" : $" with {Describe(required)}")}. "
            + "Send it in the header 'Authorization: Bearer TOKEN'.");

    /// <summary>Creates the denial for a valid token that lacks a permission.</summary>
    /// <param name="required">The permissions that the request needs.</param>
    /// <param name="suffix">The end of the message, which says where the permissions are needed.</param>
    public static AccessDenial MissingPermission(ClientPermissions required, string suffix)
    {
        string scope = required is ClientPermissions.None ? "" : $", scope=\"{string.Join(' ', GetNames(required))}\"";
        return new AccessDenial(
            StatusCodes.Status403Forbidden,
            $"Bearer error=\"insufficient_scope\"{scope}",
            $"The token is valid, but lacks {Describe(required)}{suffix}.");
    }

    private static string Describe(ClientPermissions permissions) => GetNames(permissions) switch
    {
        [] => "a permission",
        [var name] => $"the permission '{name}'",
        var names => $"the permissions '{string.Join(',', names)}'",
    };

    private static string[] GetNames(ClientPermissions permissions) =>
        permissions is ClientPermissions.None ? [] : permissions.ToString().ToLowerInvariant().Split(", ");
}
