using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering;

/// <summary>Proves to other members that this node belongs to the cluster, and checks that they do: TLS 1.3, with
/// certificates on both sides.</summary>
/// <remarks>
/// Its files are read every second, and new connections use what they contain; those that are open stay open.
/// </remarks>
internal sealed class PeerIdentity : IDisposable
{
    /// <summary>The longest file. Some devices have no end, and the files are read every second.</summary>
    private const int MaxFileBytes = 1 << 20;

    private readonly WatchedFiles<Credentials> _credentials;

    private PeerIdentity(
        string[] files, Func<byte[][], Credentials> read, ILoggerFactory? loggers, TimeProvider time) =>
        _credentials = new WatchedFiles<Credentials>(
            files, ReadFile, read, (loggers ?? NullLoggerFactory.Instance).CreateLogger<PeerIdentity>(), time);

    private static byte[] ReadFile(string path)
    {
        using FileStream file = File.OpenRead(path);
        using var content = new MemoryStream();
        byte[] piece = new byte[16 << 10];
        while (content.Length <= MaxFileBytes && file.Read(piece) is > 0 and var count) content.Write(piece, 0, count);
        return content.Length <= MaxFileBytes
            ? content.ToArray()
            : throw new InvalidDataException($"{path} is longer than {MaxFileBytes} bytes");
    }

    /// <summary>Members are those that know a secret, which is never sent: each process makes a fresh key.</summary>
    /// <param name="name">This member's name.</param>
    /// <param name="file">
    /// A file with the secret: at least 32 hexadecimal digits from a random source, on one line. To change it, add the
    /// new one on a second line at all members, then exchange the lines at all, then remove the old one.
    /// </param>
    /// <param name="loggers">Where a change of the file is logged; null: nowhere.</param>
    /// <param name="time">The clock that says when to read it again.</param>
    /// <exception cref="InvalidDataException">The file cannot be used; the message says why.</exception>
    public static PeerIdentity FromSecret(
        string name, string file, ILoggerFactory? loggers = null, TimeProvider? time = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentException.ThrowIfNullOrEmpty(file);
        TimeProvider clock = time ?? TimeProvider.System;
        return new([file], read => SecretCredentials.Read(name, read[0], clock.GetUtcNow()), loggers, clock);
    }

    /// <summary>Members are those with a certificate of the cluster's own CA. Their name is a DNS name in it.</summary>
    /// <param name="name">This member's name.</param>
    /// <param name="files">Where the certificate, its key and the CA are.</param>
    /// <param name="loggers">Where a change of the files is logged; null: nowhere.</param>
    /// <param name="time">The clock that says when to read them again.</param>
    /// <exception cref="InvalidDataException">The files cannot be used; the message says why.</exception>
    public static PeerIdentity FromCertificate(
        string name, PeerCertificateFiles files, ILoggerFactory? loggers = null, TimeProvider? time = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(files);
        return new(
            [files.Certificate, files.Key, files.Authority],
            read => AuthorityCredentials.Read(name, read[0], read[1], read[2]),
            loggers,
            time ?? TimeProvider.System);
    }

    /// <summary>Stops reading the files.</summary>
    public void Dispose() => _credentials.Dispose();

    /// <summary>How to take a connection that may be of a lane or of HTTP/2.</summary>
    internal SslServerAuthenticationOptions ForServer()
    {
        Credentials credentials = _credentials.Current;
        return new SslServerAuthenticationOptions
        {
            ServerCertificateContext = credentials.Own,
            ClientCertificateRequired = true,
            EnabledSslProtocols = PeerProtocols.Tls,
            ApplicationProtocols = [PeerProtocols.Lane, SslApplicationProtocol.Http2],
            AllowTlsResume = false,   // it would outlive the certificate that it began with
            CertificateChainPolicy = credentials.MakePolicy(),
            RemoteCertificateValidationCallback = (_, shown, chain, _) => Check(credentials, shown, chain, name: null),
        };
    }

    /// <summary>How to open a connection to a member, which must prove its name; null = any member will do.</summary>
    internal SslClientAuthenticationOptions ForClient(string? name, SslApplicationProtocol protocol)
    {
        Credentials credentials = _credentials.Current;
        return new SslClientAuthenticationOptions
        {
            TargetHost = "",   // it would be sent in the clear, and the callback checks the name
            ClientCertificateContext = credentials.Own,
            EnabledSslProtocols = PeerProtocols.Tls,
            ApplicationProtocols = [protocol],
            AllowTlsResume = false,
            CertificateChainPolicy = credentials.MakePolicy(),
            RemoteCertificateValidationCallback = (_, shown, chain, _) => Check(credentials, shown, chain, name),
        };
    }

    /// <exception cref="AuthenticationException">The other side is no member, or another one than expected.</exception>
    private static bool Check(Credentials credentials, X509Certificate? shown, X509Chain? chain, string? name)
    {
        if (shown is not X509Certificate2 certificate || chain is null)
        {
            throw new AuthenticationException("it showed no certificate");
        }

        IReadOnlyList<string> names = credentials.FindNames(certificate, chain);
        return name is null || names.Contains(name, StringComparer.OrdinalIgnoreCase)
            ? true
            : throw new AuthenticationException($"its certificate is for {string.Join(", ", names)}");
    }
}
