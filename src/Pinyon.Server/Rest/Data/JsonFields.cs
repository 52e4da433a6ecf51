using System.Globalization;

namespace Pinyon.Server.Rest.Data;

/// <summary>Converts an entry's metadata to the form that it has in responses. Null omits the field.</summary>
internal static class JsonFields
{
    /// <summary>Formats a version as a string, because many JSON parsers round 64-bit numbers.</summary>
    public static string? Version(ulong version) =>
        version == 0 ? null : version.ToString(CultureInfo.InvariantCulture);

    public static long? Milliseconds(TimeSpan? duration) => duration?.Ticks / TimeSpan.TicksPerMillisecond;
}
