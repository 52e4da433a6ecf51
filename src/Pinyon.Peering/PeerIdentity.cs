using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Configuration;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering;

/// <summary>
/// The credentials with which cluster members authenticate each other and encrypt their connections, using mutual TLS.
/// </summary>
/// <remarks>
/// The credential files are checked for changes every second. New connections use the latest credentials, and
/// <see cref="ConnectionRevoker"/> closes the connections that depend on a withdrawn credential.
/// </remarks>
internal sealed class PeerIdentity : IDisposable
{
    /// <summary>
    /// The maximum size of a credential file, in bytes. Without a limit, a path to an endless device such as /dev/zero
    /// would be read forever.
    /// </summary>
    private const int MaxFileBytes = 1 << 20;

    private readonly FileReloader<PeerCredentials> _credentials;
    private readonly ConnectionRevoker _revoker;

    private PeerIdentity(
        string[] files, Func<byte[][], PeerCredentials> read, ILoggerFactory? loggers, TimeProvider time)
    {
        _revoker = new ConnectionRevoker(time);
        _credentials = new FileReloader<PeerCredentials>(
            files, ReadFile, read, (loggers ?? NullLoggerFactory.Instance).CreateLogger<PeerIdentity>(), time)
        {
            OnPolled = _revoker.Check,
        };
    }

    /// <summary>The current credentials. When the instance changes, clients must open new connections.</summary>
    public PeerCredentials Credentials => _credentials.Current;

    /// <summary>The enabled TLS versions. Tests set them to imitate another operating system.</summary>
    public SslProtocols TlsVersions { get; set; } = TlsPlatform.Versions;

    /// <summary>When the current certificate chain expires, or null if the identity is a shared secret.</summary>
    public DateTimeOffset? CertificateExpiry => (_credentials.Current as CaCredentials)?.Expiry;

    /// <inheritdoc cref="FileReloader{T}.Problem"/>
    public string? Problem => _credentials.Problem;

    private static byte[] ReadFile(string path)
    {
        using FileStream file = File.OpenRead(path);
        var content = new ByteWriter();
        while (content.WrittenCount <= MaxFileBytes && file.Read(content.GetSpan()) is > 0 and var count)
        {
            content.Advance(count);
        }

        return content.WrittenCount <= MaxFileBytes
            ? ByteArrays.Copy(content.WrittenSpan)
            : throw new InvalidDataException($"{path} is longer than {MaxFileBytes} bytes");
    }

    /// <summary>
    /// Creates an identity from a secret that all members share. The secret is never transmitted: each process
    /// generates a new key pair and uses the secret to authenticate its certificate.
    /// </summary>
    /// <param name="name">This member's name.</param>
    /// <param name="file">
    /// The path of a file that contains the secret: at least 32 random hexadecimal digits on one line. To rotate the
    /// secret, add the new one as a second line on all members, then swap the lines on all members, and then remove the
    /// old one.
    /// </param>
    /// <param name="loggers">Receives a log message when the file changes. Null disables logging.</param>
    /// <param name="time">The clock for polling the file. Defaults to the system clock.</param>
    /// <exception cref="InvalidDataException">The file cannot be read or is invalid.</exception>
    public static PeerIdentity FromSecret(
        string name, string file, ILoggerFactory? loggers = null, TimeProvider? time = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentException.ThrowIfNullOrEmpty(file);
        TimeProvider clock = time ?? TimeProvider.System;
        return new(
            [file],
            read => SecretCredentials.Read(name, TextDecoder.Decode(read[0]), clock.GetUtcNow()),
            loggers,
            clock);
    }

    /// <summary>Creates an identity from the text of a secret file, in which commas may replace line breaks.</summary>
    /// <exception cref="InvalidDataException">The text is invalid. The message does not quote it.</exception>
    public static PeerIdentity FromSecretText(string name, string text, TimeProvider time)
    {
        var fixedCredentials = SecretCredentials.Read(name, text.Replace(',', '\n'), time.GetUtcNow());
        return new(files: [], _ => fixedCredentials, loggers: null, time);
    }

    /// <summary>Creates an identity whose <see cref="Credentials"/> are <see cref="FingerprintCredentials"/>.</summary>
    public static PeerIdentity FromFingerprints(TimeProvider time)
    {
        var credentials = new FingerprintCredentials(time.GetUtcNow());
        return new(files: [], _ => credentials, loggers: null, time);
    }

    /// <summary>
    /// Creates an identity from a certificate issued by the cluster's own CA. Each member's name must be a DNS name in
    /// its certificate.
    /// </summary>
    /// <param name="name">This member's name.</param>
    /// <param name="files">The paths of the certificate, its private key and the CA certificate.</param>
    /// <param name="loggers">Receives a log message when the files change. Null disables logging.</param>
    /// <param name="time">The clock for polling the files. Defaults to the system clock.</param>
    /// <exception cref="InvalidDataException">A file cannot be read or is invalid.</exception>
    public static PeerIdentity FromCertificate(
        string name, PeerCertificateFiles files, ILoggerFactory? loggers = null, TimeProvider? time = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(files);
        return new(
            [files.Certificate, files.Key, files.CaCertificate],
            read => CaCredentials.Read(name, read[0], read[1], read[2]),
            loggers,
            time ?? TimeProvider.System);
    }

    /// <summary>Stops watching the credential files for changes.</summary>
    public void Dispose() => _credentials.Dispose();

    /// <summary>
    /// Creates the TLS options for accepting a peer connection. The client must present a member's certificate.
    /// </summary>
    internal SslServerAuthenticationOptions CreateServerOptions(Socket socket, IPeerTunnel? tunnel)
    {
        PeerCredentials credentials = _credentials.Current;
        return new SslServerAuthenticationOptions
        {
            ServerCertificateContext = credentials.LocalCertificate,
            ClientCertificateRequired = true,
            EnabledSslProtocols = TlsVersions,
            AllowRenegotiation = false, // In TLS 1.2, a renegotiation could replace the verified certificate.
            ApplicationProtocols = PeerProtocols.GetOffer(tunnel),
            AllowTlsResume = false, // A resumed TLS session could outlive the certificate that authenticated it.
            CertificateChainPolicy = credentials.CreateChainPolicy(),
            RemoteCertificateValidationCallback = (stream, presented, chain, _) => ValidateCipher((SslStream)stream)
                && ValidateRemoteCertificate(credentials, presented, chain, name: null, socket, isInbound: true),
        };
    }

    /// <summary>
    /// Creates the TLS options for connecting to a member. The server's certificate must be issued for
    /// <paramref name="name"/>, or for any member if the name is null.
    /// </summary>
    internal SslClientAuthenticationOptions CreateClientOptions(Socket socket, string? name, IPeerTunnel? tunnel)
    {
        PeerCredentials credentials = _credentials.Current;
        return new SslClientAuthenticationOptions
        {
            // Leave the host name empty, because TLS would send it unencrypted (SNI). The validation callback below
            // checks the member's name instead.
            TargetHost = "",
            ClientCertificateContext = credentials.LocalCertificate,
            EnabledSslProtocols = TlsVersions,
            AllowRenegotiation = false,
            ApplicationProtocols = PeerProtocols.GetOffer(tunnel),
            AllowTlsResume = false,
            CertificateChainPolicy = credentials.CreateChainPolicy(),
            RemoteCertificateValidationCallback = (stream, presented, chain, _) => ValidateCipher((SslStream)stream)
                && ValidateRemoteCertificate(credentials, presented, chain, name, socket, isInbound: false),
        };
    }

    /// <summary>Throws the refusal of a certificate that has ended a TLS handshake, if there was one.</summary>
    /// <remarks>
    /// If this node refuses the other member's certificate, <see cref="SslStream"/> wraps the reason in another
    /// exception. If the other member refuses this node's certificate, only a TLS alert without a reason arrives.
    /// </remarks>
    internal void ThrowIfRefused(Exception failure)
    {
        if (failure.InnerException is PeerCertificateException refusal) throw refusal;
        if (!failure.GetBaseException().Message.Contains("alert internal error", StringComparison.Ordinal)) return;
        throw new PeerCertificateException("it refused this node's certificate")
        {
            IsRoutine = _credentials.Current is FingerprintCredentials,
        };
    }

    /// <summary>Validates the negotiated cipher suite before any data is sent. Returns true or throws.</summary>
    private static bool ValidateCipher(SslStream stream)
    {
        if (PeerProtocols.IsAllowed(stream.NegotiatedCipherSuite)) return true;
        throw new PeerCertificateException(
            $"the cipher suite {stream.NegotiatedCipherSuite} is too weak; prefer ECDHE with AES-GCM on both machines");
    }

    /// <summary>Validates the remote certificate during the TLS handshake. Returns true or throws.</summary>
    /// <exception cref="PeerCertificateException">
    /// The certificate does not belong to a member, or not to the member <paramref name="name"/>.
    /// </exception>
    private bool ValidateRemoteCertificate(
        PeerCredentials credentials,
        X509Certificate? presented,
        X509Chain? chain,
        string? name,
        Socket socket,
        bool isInbound)
    {
        if (presented is not X509Certificate2 certificate || chain is null)
        {
            throw new PeerCertificateException("the peer presented no certificate");
        }

        IReadOnlyList<string> names = credentials.GetVerifiedNames(certificate, chain);
        if (name is not null && !names.Contains(name, StringComparer.OrdinalIgnoreCase))
        {
            throw new PeerCertificateException($"its certificate is for {string.Join(", ", names)}");
        }

        _revoker.Add(socket, isInbound, chain, credentials);
        return true;
    }
}
