namespace Pinyon.Server.Access;

/// <summary>The permissions that a bearer token grants to a client. No permission implies another.</summary>
[Flags]
internal enum ClientPermissions
{
    None = 0,

    /// <summary>Allows reading entries, which can also trigger loads from the origin.</summary>
    Read = 1,

    /// <summary>Allows writing and removing entries.</summary>
    Write = 2,

    /// <summary>Allows inspecting the cluster and changing it, for example by asking a node to leave.</summary>
    Admin = 4,

    All = Read | Write | Admin,
}
