using System.Reflection;
using Microsoft.AspNetCore.Http.Features;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>Keeps Kestrel from reusing the object of an HTTP/2 stream for a later call.</summary>
/// <remarks>
/// If a WINDOW_UPDATE frame arrives just as a large response completes, Kestrel can pool the stream while its output is
/// still marked as scheduled. The next call on that stream then never sends a response and never ends
/// (https://github.com/dotnet/aspnetcore/issues/53736). Kestrel has no setting for its stream pool, but does not pool
/// streams that are marked as aborted. Setting only that mark sends nothing to the client. On a runtime without the
/// field, this class does nothing.
/// </remarks>
internal static class Http2StreamPooling
{
    private const string StreamTypeName =
        "Microsoft.AspNetCore.Server.Kestrel.Core.Internal.Http.HttpProtocol, Microsoft.AspNetCore.Server.Kestrel.Core";

    private static readonly FieldInfo? AbortedField = Type.GetType(StreamTypeName, throwOnError: false)
        ?.GetField("_connectionAborted", BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic);

    /// <summary>Excludes a stream from the pool. Call this only after the whole response has been produced.</summary>
    /// <param name="stream">The features of the request, which Kestrel implements with its stream object.</param>
    public static void Exclude(IFeatureCollection stream)
    {
        if (AbortedField?.DeclaringType?.IsInstanceOfType(stream) is true) AbortedField.SetValue(stream, true);
    }
}
