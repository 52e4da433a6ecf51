using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Harness;

/// <summary>A set of client tokens that a test can change while the server runs.</summary>
internal sealed class TestTokens : IRespAuthenticator
{
    private readonly Dictionary<string, IRespGrant> _grants = [];

    public object Version { get; private set; } = new();

    public bool HasSeveralTokens => _grants.Count > 1;

    /// <summary>Adds or replaces a token. Its permissions apply to one group, or else to the whole node.</summary>
    public TestTokens Add(string token, RespPermissions permissions, string? group = null)
    {
        _grants[token] = new Grant(token, permissions, group);
        Version = new object();
        return this;
    }

    public void Remove(string token)
    {
        _grants.Remove(token);
        Version = new object();
    }

    public IRespGrant? Authenticate(string token) => _grants.GetValueOrDefault(token);

    private sealed record Grant(string TokenName, RespPermissions Permissions, string? Group) : IRespGrant
    {
        public bool AllowsNode(RespPermissions required) => Group is null && Permissions.HasFlag(required);

        public bool AllowsGroup(string group, RespPermissions required) =>
            (Group ?? group) == group && Permissions.HasFlag(required);
    }
}
