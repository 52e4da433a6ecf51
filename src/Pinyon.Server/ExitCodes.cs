namespace Pinyon.Server;

/// <summary>The exit codes of the <c>pinyon-server</c> process.</summary>
internal static class ExitCodes
{
    /// <summary>The command succeeded: the server stopped on request, or printed its help or version.</summary>
    public const int Ok = 0;

    /// <summary><c>--check</c> found the configuration valid, but at least one loader failed its test load.</summary>
    public const int LoaderFailed = 1;

    /// <summary>
    /// <c>--health</c> could not reach the node, or the node is not ready. Also used when the server did not start
    /// because a member in <c>--peer</c> was missing.
    /// </summary>
    public const int NotReady = 1;

    /// <summary>
    /// The server did not start because its configuration is invalid, and all validation errors were printed. Also used
    /// when the server stopped because another node has the same name.
    /// </summary>
    public const int BadConfiguration = 2;

    /// <summary>The server stopped because its managed heap was full.</summary>
    public const int HeapFull = 3;

    /// <summary>The server stopped because one of its threads made no progress.</summary>
    public const int Stalled = 4;
}
