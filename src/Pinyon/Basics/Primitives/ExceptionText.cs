namespace Pinyon.Primitives;

/// <summary>Safely extracts the message from an exception that user code has thrown.</summary>
internal static class ExceptionText
{
    /// <summary>Returns the exception's message, or the name of its type if it has no message. Never throws.</summary>
    /// <remarks><see cref="Exception.Message"/> is virtual, so an override can return null or throw.</remarks>
    public static string GetMessage(Exception exception)
    {
        try
        {
            if (exception.Message is { Length: > 0 } message) return message;
        }
        catch (Exception)
        {
            // The message getter threw, so fall back to the name of the exception's type.
        }

        return exception.GetType().Name;
    }
}
