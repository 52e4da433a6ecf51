namespace Pinyon.Resp.Codec;

/// <summary>The outcome of <see cref="CommandParser.Parse"/>.</summary>
internal enum ParseStatus
{
    /// <summary>The input starts with a whole command, which may have no arguments at all.</summary>
    Complete,

    /// <summary>The input ends before the first command does.</summary>
    Incomplete,

    /// <summary>The input violates the protocol or a limit. <see cref="CommandParser.Error"/> has the reason.</summary>
    Invalid,
}
