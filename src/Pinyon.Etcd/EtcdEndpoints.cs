using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Net.Client;

namespace Pinyon.Etcd;

/// <summary>Connects to etcd's members in turn.</summary>
internal sealed class EtcdEndpoints : IDisposable
{
    /// <summary>etcd closes connections that are pinged more often than every 5 s.</summary>
    private static readonly TimeSpan PingAfter = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan PingTime = TimeSpan.FromSeconds(2);

    private readonly EtcdOptions _options;
    private volatile Credentials _credentials;
    private int _next = -1;

    /// <exception cref="IOException">A certificate or a key cannot be read.</exception>
    public EtcdEndpoints(EtcdOptions options)
    {
        _options = options;
        _credentials = Read(options);
    }

    /// <summary>What can be wrong with a file of a certificate or a key.</summary>
    public static bool IsFaultOfFile(Exception fault) =>
        fault is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException;

    /// <summary>How many there are.</summary>
    public int Count => _options.Endpoints.Count;

    /// <summary>A connection to the next one, which opens with its first call.</summary>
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
            // With an empty file, the connection would trust the system's authorities.
            authorities.ImportFromPemFile(authority);
            if (authorities.Count == 0) throw new IOException($"{authority} has no certificate in PEM format.");
        }

        return new Credentials(authorities, options.CertificateFile is { } own
            ? X509Certificate2.CreateFromPemFile(own, options.KeyFile)
            : null);
    }

    /// <summary>Reads the files for each connection: certificates are renewed while this node runs.</summary>
    private Credentials Renew()
    {
        try
        {
            return _credentials = Read(_options);
        }
        catch (Exception fault) when (IsFaultOfFile(fault))
        {
            return _credentials;   // they are being written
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

    /// <summary>The CAs that this client trusts, and its own certificate.</summary>
    private sealed record Credentials(X509Certificate2Collection Authorities, X509Certificate2? Own);
}
