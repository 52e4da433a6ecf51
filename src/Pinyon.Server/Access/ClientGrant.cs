using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Server.Access;

/// <summary>
/// The permissions of one client: those for the whole node, which include every cache group, and those for single
/// groups.
/// </summary>
/// <remarks>
/// A check for several permissions needs all of them. A check for <see cref="ClientPermissions.None"/> needs any one
/// permission, so it still refuses a client without a valid token. No check depends on whether a group exists.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "Requests can register at any time, and the source has no timer.")]
internal sealed class ClientGrant
{
    private readonly ClientPermissions _nodePermissions;
    private readonly Dictionary<string, ClientPermissions> _groupPermissions = new(StringComparer.Ordinal);
    private CancellationTokenSource _withdrawn = new();

    /// <summary>Creates the grant of a token, which is the sum of the token's lines in the token file.</summary>
    public ClientGrant(IEnumerable<TokenScope> scopes)
    {
        foreach (TokenScope scope in scopes)
        {
            if (scope.Groups.IsEmpty) _nodePermissions |= scope.Permissions;
            foreach (string group in scope.Groups)
            {
                _groupPermissions[group] = _groupPermissions.GetValueOrDefault(group) | scope.Permissions;
            }
        }
    }

    /// <summary>All permissions, which a node without a token file gives to the clients that it serves.</summary>
    public static ClientGrant Unlimited { get; } = new([new TokenScope(ClientPermissions.All, [])]);

    /// <summary>The empty grant of a client that sent no token.</summary>
    public static ClientGrant MissingToken { get; } = new([]);

    /// <summary>The empty grant of a client whose token is not in the token file.</summary>
    public static ClientGrant UnknownToken { get; } = new([]) { Denial = AccessDenial.UnknownToken };

    /// <summary>The empty grant of a client whose password for Basic authentication is no token.</summary>
    public static ClientGrant UnknownPassword { get; } = new([]) { Denial = AccessDenial.UnknownPassword };

    /// <summary>The empty grant of every HTTP and gRPC client while the token file cannot be used.</summary>
    public static ClientGrant UnusableTokenFile { get; } = new([]) { Denial = AccessDenial.UnusableTokenFile };

    /// <summary>The empty grant of a browser that uses Basic authentication.</summary>
    public static ClientGrant BasicFromBrowser { get; } = new([]) { Denial = AccessDenial.BasicFromBrowser };

    /// <summary>The empty grant of a client with a public address, on a node without a token file.</summary>
    public static ClientGrant PublicClient { get; } = new([]) { Denial = AccessDenial.PublicClient };

    /// <summary>The reason for refusing all of the client's requests, or null if that depends on the request.</summary>
    public AccessDenial? Denial { get; init; }

    /// <summary>The token's name in the token file, or null if the client has no valid token.</summary>
    public string? TokenName { get; init; }

    /// <summary>Whether the client has a valid token, or needs none.</summary>
    public bool IsAuthenticated => this != MissingToken && Denial is null;

    /// <summary>Returns the name under which an analysis lists the sender of a request.</summary>
    public string? GetClientName(HttpContext request) => TokenName ?? request.Connection.RemoteIpAddress?.ToString();

    /// <summary>Returns true if the client has the permissions for the whole node.</summary>
    public bool AllowsNode(ClientPermissions required) => Includes(_nodePermissions, required);

    /// <summary>Returns true if the client has the permissions for a cache group.</summary>
    public bool AllowsGroup(ReadOnlySpan<char> group, ClientPermissions required)
    {
        if (AllowsNode(required)) return true;
        return _groupPermissions.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(group, out var granted)
            && Includes(_nodePermissions | granted, required);
    }

    /// <summary>Checks a request that concerns the whole node, such as for its statistics.</summary>
    /// <returns>The reason for refusing the request, or null if the request is allowed.</returns>
    public AccessDenial? CheckNode(ClientPermissions required) =>
        AllowsNode(required) ? null : Deny(required, " for the whole node; it is limited to cache groups");

    /// <summary>Checks a request that concerns one cache group.</summary>
    /// <returns>The reason for refusing the request, or null if the request is allowed.</returns>
    public AccessDenial? CheckGroup(ReadOnlySpan<char> group, ClientPermissions required) =>
        AllowsGroup(group, required) ? null : Deny(required, " for this cache group");

    /// <summary>Checks that the client has the permissions for at least one cache group.</summary>
    /// <returns>The reason for refusing the request, or null if the request is allowed.</returns>
    public AccessDenial? CheckAnyGroup(ClientPermissions required)
    {
        if (AllowsNode(required)) return null;
        foreach (ClientPermissions granted in _groupPermissions.Values)
        {
            if (Includes(_nodePermissions | granted, required)) return null;
        }

        return Deny(required, "");
    }

    /// <summary>Aborts a running request if its token loses a permission before the result is disposed.</summary>
    public CancellationTokenRegistration AbortIfWithdrawn(HttpContext request) => this == Unlimited
        ? default
        : _withdrawn.Token.UnsafeRegister(static context => ((HttpContext)context!).Abort(), request);

    /// <summary>Passes this grant's running requests to its successor, or aborts them if it allows less.</summary>
    /// <param name="successor">The token's unused grant in a changed token file, or null if the token is gone.</param>
    public void ReplaceWith(ClientGrant? successor)
    {
        if (successor?.Covers(this) is true) successor._withdrawn = _withdrawn;
        else _withdrawn.Cancel();
    }

    private bool Covers(ClientGrant other) => _nodePermissions.HasFlag(other._nodePermissions)
        && other._groupPermissions.All(group => AllowsGroup(group.Key, group.Value));

    private static bool Includes(ClientPermissions granted, ClientPermissions required) =>
        granted is not ClientPermissions.None && (granted & required) == required;

    private AccessDenial Deny(ClientPermissions required, string suffixIfLimited)
    {
        if (this == MissingToken) return AccessDenial.MissingToken(required);
        return Denial ?? AccessDenial.MissingPermission(required, _groupPermissions.Count > 0 ? suffixIfLimited : "");
    }
}
