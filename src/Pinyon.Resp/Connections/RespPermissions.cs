namespace Pinyon.Resp.Connections;

/// <summary>The permissions of a client's token that a command needs. No permission implies another.</summary>
[Flags]
internal enum RespPermissions
{
    /// <summary>Any valid token suffices.</summary>
    None = 0,
    Read = 1,
    Write = 2,
    Admin = 4,
}
