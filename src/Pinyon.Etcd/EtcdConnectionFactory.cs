using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Net.Client;
using Pinyon.Peering.Identity;

namespace Pinyon.Etcd;

/// <summary>
/// Creates connections to the configured etcd endpoints in round-robin order, with the configured TLS certificates.
/// </summary>
internal sealed class EtcdConnectionFactory : IDisposable
{
    /// <summary>
    /// The idle time after which an HTTP/2 keep-alive ping is sent. It exceeds 5 seconds because etcd closes
    /// connections that ping more often than that.
    /// </summary>
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromSeconds(2);

    private readonly EtcdOptions _options;
    private volatile Credentials _credentials;
    private int _lastEndpointIndex = -1;

    /// <summary>
    /// Creates the factory and reads the TLS certificate files that <paramref name="options"/> names.
    /// </summary>
    /// <exception cref="IOException">A certificate or key file cannot be read.</exception>
    public EtcdConnectionFactory(EtcdOptions options)
    {
        _options = options;
        _credentials = LoadCredentials(options);
    }

    /// <summary>
    /// Returns whether an exception means that a certificate or key file is missing, unreadable or invalid.
    /// </summary>
    public static bool IsCertificateFileError(Exception exception) =>
        exception is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException
            or InvalidDataException;

    /// <summary>The number of configured etcd endpoints.</summary>
    public int EndpointCount => _options.Endpoints.Count;

    /// <summary>
    /// Creates a connection to the next etcd endpoint in round-robin order. The socket is opened by the connection's
    /// first call.
    /// </summary>
    public EtcdConnection Connect()
    {
        Uri endpoint =
            _options.Endpoints[(int)((uint)Interlocked.Increment(ref _lastEndpointIndex) % _options.Endpoints.Count)];
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            KeepAlivePingDelay = KeepAliveInterval,
            KeepAlivePingTimeout = KeepAliveTimeout,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            ConnectTimeout = EtcdConnection.CallTimeout,
            SslOptions = CreateTlsOptions(),
        };
        return new EtcdConnection(endpoint, GrpcChannel.ForAddress(
            endpoint, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true }));
    }

    public void Dispose() => _credentials.ClientCertificate?.TargetCertificate.Dispose();

    private static Credentials LoadCredentials(EtcdOptions options)
    {
        X509Certificate2Collection caCertificates = [];
        if (options.CaCertificateFile is { } caFile)
        {
            // Load the trusted CA certificates, and reject a file that contains none. With an empty list, the
            // connection would silently fall back to the system's trusted CAs.
            caCertificates = PemCertificate.ReadAuthorities(File.ReadAllBytes(caFile));
            if (caCertificates.Count == 0) throw new IOException($"{caFile} has no certificate in PEM format.");
        }

        return new Credentials(caCertificates, options.CertificateFile is { } certificateFile
            ? PemCertificate.Read(File.ReadAllBytes(certificateFile), File.ReadAllBytes(options.KeyFile!))
            : null);
    }

    /// <summary>
    /// Reloads the TLS certificate files, or returns the previous certificates if the files cannot be read. Called for
    /// each new connection, because certificates may be renewed while the node runs.
    /// </summary>
    private Credentials ReloadCredentials()
    {
        try
        {
            return _credentials = LoadCredentials(_options);
        }
        catch (Exception exception) when (IsCertificateFileError(exception))
        {
            // Keep using the previous certificates. The files are probably unreadable only because they are being
            // replaced right now.
            return _credentials;
        }
    }

    private SslClientAuthenticationOptions CreateTlsOptions()
    {
        (X509Certificate2Collection caCertificates, SslStreamCertificateContext? chain) = ReloadCredentials();
        var options = new SslClientAuthenticationOptions { ClientCertificateContext = chain };
        if (caCertificates.Count == 0) return options;
        options.CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        options.CertificateChainPolicy.CustomTrustStore.AddRange(caCertificates);
        return options;
    }

    /// <summary>
    /// The TLS material for etcd connections: the trusted CA certificates and the optional client certificate.
    /// </summary>
    private sealed record Credentials(
        X509Certificate2Collection CaCertificates, SslStreamCertificateContext? ClientCertificate);
}
