using System.Text;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// The errors for replies that exceed the result of one procedure. A transaction that writes fails as a whole if one
/// of its commands has such an error, because the client could not learn what that command has read.
/// </summary>
internal static class ReplyLimit
{
    private const string Start = "The values in one reply can have at most ";

    private static readonly byte[] EncodedStart = Encoding.ASCII.GetBytes($"-ERR {Start}");

    /// <summary>Returns the error of a command whose reply does not fit.</summary>
    public static CacheException CreateCommandError(long maxBytes) => new(
        CacheFailure.TooLarge, $"{Start}{maxBytes} bytes. Read each string with GET, and a collection in parts.");

    /// <summary>Returns the text of <see cref="CreateCommandError"/> as an error reply.</summary>
    public static string DescribeCommandError(long maxBytes) => FailureErrors.ToError(CreateCommandError(maxBytes));

    /// <summary>Returns the error of a transaction that is discarded because of its replies.</summary>
    public static CacheException CreateTransactionError() => new(
        CacheFailure.TooLarge, "The transaction's replies are too large. Nothing was written. Read fewer values.");

    /// <summary>Returns whether one of some concatenated replies is <see cref="CreateCommandError"/>.</summary>
    public static bool IsExceeded(ReadOnlySpan<byte> replies)
    {
        while (!replies.StartsWith(EncodedStart))
        {
            int length = ReplyFrames.GetLength(replies);
            if (length < 0) return false;
            replies = replies[length..];
        }

        return true;
    }
}
