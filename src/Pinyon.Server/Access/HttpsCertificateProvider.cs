using System.Net.Security;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Pinyon.Configuration;
using Pinyon.Peering.Identity;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Access;

/// <summary>
/// Provides the TLS certificate of the server's client ports. The certificate files are reloaded every second, so new
/// connections use a renewed certificate without a restart.
/// </summary>
internal sealed class HttpsCertificateProvider : IDisposable
{
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);

    private readonly FileReloader<SslStreamCertificateContext> _certificate;

    /// <summary>Loads the certificate and starts polling its files for changes.</summary>
    /// <param name="files">The paths of the PEM files with the certificate and its private key.</param>
    /// <param name="logger">Receives one message each time the files change.</param>
    /// <param name="time">The clock for the reload timer.</param>
    /// <exception cref="InvalidDataException">
    /// The files cannot be read, or do not contain a valid certificate and key.
    /// </exception>
    public HttpsCertificateProvider(HttpCertificateFiles files, ILogger logger, TimeProvider time) =>
        _certificate = new FileReloader<SslStreamCertificateContext>(
            [files.Certificate, files.Key],
            SmallFile.Load,
            contents => PemCertificate.Read(contents[0], contents[1]),
            logger,
            time);

    /// <summary>When the most recently loaded certificate, or one of its intermediate certificates, expires.</summary>
    public DateTimeOffset Expiry => PemCertificate.GetExpiry(_certificate.Current);

    /// <inheritdoc cref="FileReloader{T}.Problem"/>
    public string? Problem => _certificate.Problem;

    /// <summary>
    /// Enables HTTPS on a Kestrel endpoint, using the most recently loaded certificate for each new connection.
    /// </summary>
    public void ConfigureEndpoint(ListenOptions listen) => listen.UseHttps(new TlsHandshakeCallbackOptions
    {
        OnConnection = _ => new ValueTask<SslServerAuthenticationOptions>(CreateOptions()),
        HandshakeTimeout = HandshakeTimeout,
    });

    /// <summary>Returns the TLS settings for a new connection, with the most recently loaded certificate.</summary>
    public SslServerAuthenticationOptions CreateOptions() => new()
    {
        ServerCertificateContext = _certificate.Current,
        EnabledSslProtocols = TlsPlatform.Versions,
        AllowRenegotiation = false,
    };

    /// <summary>Stops polling the certificate files.</summary>
    public void Dispose() => _certificate.Dispose();
}
