namespace Pinyon.Loading;

/// <summary>Safely extracts the message from an exception that user code has thrown.</summary>
internal static class FaultText
{
    /// <summary>Returns the exception's message, or the name of its type if it has no message. Never throws.</summary>
    /// <remarks><see cref="Exception.Message"/> is virtual, so an override can return null or throw.</remarks>
    public static string Of(Exception fault)
    {
        try
        {
            if (fault.Message is { Length: > 0 } message) return message;
        }
        catch (Exception)
        {
            // The message getter threw, so fall back to the name of the exception's type.
        }

        return fault.GetType().Name;
    }
}
