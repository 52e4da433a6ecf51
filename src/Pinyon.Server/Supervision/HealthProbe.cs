using System.Diagnostics.CodeAnalysis;
using Pinyon.Reports;

namespace Pinyon.Server.Supervision;

/// <summary>
/// Implements <c>pinyon-server --health</c>, which checks that the server on the same machine responds. Container
/// health checks use this command because the image does not include curl.
/// </summary>
internal static class HealthProbe
{
    private const int MaxResponseBytes = 16 << 10;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Creates a client for the health endpoints of nodes on this machine.</summary>
    [SuppressMessage("Security", "CA5359", Justification = "It sends nothing secret, and only to its own machine.")]
    [SuppressMessage("Security", "MA0039", Justification = "The certificate has the name that clients use.")]
    public static HttpClient CreateClient()
    {
        var handler = new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false };
        handler.SslOptions.RemoteCertificateValidationCallback = static (_, _, _, _) => true;
        return new HttpClient(handler) { Timeout = RequestTimeout, MaxResponseContentBufferSize = MaxResponseBytes };
    }

    /// <summary>Requests the health endpoint, and prints the response or the reason for the failure.</summary>
    /// <returns>True if the node serves requests, even if it is still importing slots or is draining.</returns>
    public static async Task<bool> CheckAsync(Uri healthUrl, TextWriter output)
    {
        using HttpClient client = CreateClient();
        try
        {
            using HttpResponseMessage response = await client.GetAsync(healthUrl);
            string report = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
            await output.WriteLineAsync(report.Trim());
            string[] refusing = [MemberReport.Waiting, MemberReport.CutOff];
            return !refusing.Any(status => report.Contains($"\"status\":\"{status}\"", StringComparison.Ordinal));
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
        {
            string reason = exception is HttpRequestException
                ? exception.Message
                : $"no response in {RequestTimeout.TotalSeconds} s";
            await output.WriteLineAsync($"No node is ready at {healthUrl}: {reason.TrimEnd('.')}.");
            return false;
        }
    }
}
