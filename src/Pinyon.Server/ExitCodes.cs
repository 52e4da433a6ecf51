namespace Pinyon.Server;

/// <summary>The exit codes of the process.</summary>
internal static class ExitCodes
{
    /// <summary>Stopped on request, or printed help or version.</summary>
    public const int Ok = 0;

    /// <summary><c>--check</c>: the configuration is good, but a loader failed.</summary>
    public const int LoaderFailed = 1;

    /// <summary><c>--health</c> found no node that is ready.</summary>
    public const int NotReady = 1;

    /// <summary>Not started: the configuration is wrong, and every fault was printed. Or stopped, because another node
    /// has this node's name.</summary>
    public const int BadConfiguration = 2;
}
