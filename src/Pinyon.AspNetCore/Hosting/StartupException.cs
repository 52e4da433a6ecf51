namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// The exception that is thrown when a node cannot start for a reason that the user can fix. It is printed without a
/// stack trace, which would only hide the advice.
/// </summary>
/// <param name="reason">One sentence with the cause and the fix.</param>
/// <param name="innerException">The original error, if any.</param>
internal sealed class StartupException(string reason, Exception? innerException = null)
    : InvalidOperationException($"{Prefix} {reason}", innerException)
{
    /// <summary>The beginning of every startup error in an application.</summary>
    public const string Prefix = "Pinyon cannot start:";

    public string Reason => reason;

    public override string ToString() => Message;
}
