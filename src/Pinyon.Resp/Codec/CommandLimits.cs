using System.Runtime.InteropServices;

namespace Pinyon.Resp.Codec;

/// <summary>The limits that <see cref="CommandParser"/> applies to each command.</summary>
/// <param name="MaxArguments">The maximum number of arguments, including the command's name.</param>
/// <param name="MaxBytes">The maximum size of the encoded command.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandLimits(int MaxArguments, int MaxBytes)
{
    public const int MaxUnauthenticatedArguments = 10;
    public const int MaxUnauthenticatedBytes = 16 << 10;

    /// <summary>The limits for input that has already passed a connection's limits.</summary>
    public static CommandLimits None => new(int.MaxValue, int.MaxValue);

    /// <summary>The limits for a client that must still authenticate. They leave room for AUTH and HELLO.</summary>
    public static CommandLimits Unauthenticated => new(MaxUnauthenticatedArguments, MaxUnauthenticatedBytes);
}
