using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Commands;

/// <summary>Parses the counts that the commands of several collection types accept.</summary>
internal static class CountArguments
{
    /// <summary>Parses the count of a command such as SPOP. Returns an error text unless it is 0 or more.</summary>
    public static string? ParsePositive(CommandArguments arguments, int index, out long count) =>
        arguments.TryGetInt64(index, out count) && count >= 0 ? null : "ERR value is out of range, must be positive";
}
