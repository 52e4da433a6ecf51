using System.Security.Authentication;

namespace Pinyon.Membership;

/// <summary>
/// The exception that is thrown when this node rejects a peer's certificate. Other TLS handshake failures throw the
/// base type.
/// </summary>
/// <param name="reason">Why the certificate was rejected, as a phrase that is appended to another message.</param>
internal sealed class PeerCertificateException(string reason) : AuthenticationException(reason)
{
    /// <summary>Whether members are rejected in this way too, until this node has learned of them.</summary>
    public bool IsRoutine { get; init; }
}
