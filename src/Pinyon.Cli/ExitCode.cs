namespace Pinyon.Cli;

/// <summary>The exit codes of the process. Scripts rely on the numbers, which docs/server/cli.md lists.</summary>
internal enum ExitCode
{
    Success = 0,

    /// <summary>The key has no entry.</summary>
    NotFound = 1,

    /// <summary>An argument is invalid, or names a group that the node does not have.</summary>
    Usage = 2,

    /// <summary>A conditional write or delete was refused.</summary>
    ConditionFailed = 3,

    /// <summary>The node or the key's owner could not be reached, or stayed overloaded until the timeout.</summary>
    Unavailable = 4,

    /// <summary>The token is missing, is not valid, or lacks a permission.</summary>
    Denied = 5,

    /// <summary>Any other error, such as a damaged file or a value that is too large.</summary>
    Failed = 6,

    /// <summary>The command ran to its end, but found problems or did only part of its work.</summary>
    ProblemsFound = 7,

    /// <summary>The user interrupted the command. Shells report the same code for SIGINT.</summary>
    Interrupted = 130,

    /// <summary>The reader of standard output has exited. Shells report the same code for SIGPIPE.</summary>
    PipeClosed = 141,
}
