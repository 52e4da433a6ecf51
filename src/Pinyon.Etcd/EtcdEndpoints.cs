using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Net.Client;

namespace Pinyon.Etcd;

/// <summary>
/// Creates connections to the configured etcd endpoints in round-robin order, with the configured TLS certificates.
/// </summary>
internal sealed class EtcdEndpoints : IDisposable
{
    /// <summary>
    /// The idle time after which an HTTP/2 keep-alive ping is sent. It exceeds 5 seconds because etcd closes
    /// connections that ping more often than that.
    /// </summary>
    private static readonly TimeSpan PingAfter = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan PingTime = TimeSpan.FromSeconds(2);

    private readonly EtcdOptions _options;
    private volatile Credentials _credentials;
    private int _next = -1;

    /// <summary>
    /// Creates the factory and reads the TLS certificate files that <paramref name="options"/> names.
    /// </summary>
    /// <exception cref="IOException">A certificate or key file cannot be read.</exception>
    public EtcdEndpoints(EtcdOptions options)
    {
        _options = options;
        _credentials = Read(options);
    }

    /// <summary>
    /// Returns whether an exception means that a certificate or key file is missing, unreadable or invalid.
    /// </summary>
    public static bool IsFaultOfFile(Exception fault) =>
        fault is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException;

    /// <summary>The number of configured etcd endpoints.</summary>
    public int Count => _options.Endpoints.Count;

    /// <summary>
    /// Creates a connection to the next etcd endpoint in round-robin order. The socket is opened by the connection's
    /// first call.
    /// </summary>
    public EtcdConnection Connect()
    {
        Uri endpoint = _options.Endpoints[(int)((uint)Interlocked.Increment(ref _next) % _options.Endpoints.Count)];
        var handler = new SocketsHttpHandler
        {
            KeepAlivePingDelay = PingAfter,
            KeepAlivePingTimeout = PingTime,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            ConnectTimeout = EtcdConnection.LongestCall,
            SslOptions = Encryption(),
        };
        return new EtcdConnection(endpoint, GrpcChannel.ForAddress(
            endpoint, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true }));
    }

    public void Dispose() => _credentials.Own?.Dispose();

    private static Credentials Read(EtcdOptions options)
    {
        X509Certificate2Collection authorities = [];
        if (options.AuthorityFile is { } authority)
        {
            // Reject a CA file without certificates, because the connection would otherwise trust the system's CAs.
            authorities.ImportFromPemFile(authority);
            if (authorities.Count == 0) throw new IOException($"{authority} has no certificate in PEM format.");
        }

        return new Credentials(authorities, options.CertificateFile is { } certificateFile
            ? X509Certificate2.CreateFromPemFile(certificateFile, options.KeyFile)
            : null);
    }

    /// <summary>
    /// Reloads the TLS certificate files, or returns the previous certificates if the files cannot be read. Called for
    /// each new connection, because certificates may be renewed while the node runs.
    /// </summary>
    private Credentials Renew()
    {
        try
        {
            return _credentials = Read(_options);
        }
        catch (Exception fault) when (IsFaultOfFile(fault))
        {
            // The files are probably being replaced right now, so keep using the previous certificates.
            return _credentials;
        }
    }

    private SslClientAuthenticationOptions Encryption()
    {
        (X509Certificate2Collection authorities, X509Certificate2? own) = Renew();
        var options = new SslClientAuthenticationOptions { ClientCertificates = own is null ? null : [own] };
        if (authorities.Count == 0) return options;
        options.CertificateChainPolicy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        options.CertificateChainPolicy.CustomTrustStore.AddRange(authorities);
        return options;
    }

    /// <summary>
    /// The TLS material for etcd connections: the trusted CA certificates and the optional client certificate.
    /// </summary>
    private sealed record Credentials(X509Certificate2Collection Authorities, X509Certificate2? Own);
}
