namespace Pinyon.Resp.Connections;

/// <summary>Checks the tokens that clients send as the password of AUTH and HELLO.</summary>
internal interface IRespAuthenticator
{
    /// <summary>An object that is replaced whenever the tokens change. Sessions are then authenticated again.</summary>
    object Version { get; }

    /// <summary>Returns the permissions of a token, or null if the token is unknown.</summary>
    IRespGrant? Authenticate(string token);
}
