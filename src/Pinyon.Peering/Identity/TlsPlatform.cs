using System.Runtime.CompilerServices;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Peering.Identity;

/// <summary>Adapts TLS versions and private keys to the TLS library of the operating system.</summary>
internal static class TlsPlatform
{
    // Windows deletes an imported key when its certificate is disposed or finalized. Finalizers do not run when the
    // process exits, so the remaining certificates are disposed then.
    private static readonly ConditionalWeakTable<X509Certificate2, object?> Imported = [];

    static TlsPlatform() => DeleteKeysLast();

#pragma warning disable CA5398 // The defaults of some systems include TLS 1.0 and 1.1.
    /// <summary>The TLS versions that a node enables. A connection uses the highest that both sides have.</summary>
    /// <remarks>
    /// Windows has TLS 1.3 only since Windows 11 and Server 2022. On macOS, requesting it can fail the handshake
    /// (dotnet/runtime#1979).
    /// </remarks>
    public static SslProtocols Versions =>
        OperatingSystem.IsMacOS() ? SslProtocols.Tls12 : SslProtocols.Tls12 | SslProtocols.Tls13;
#pragma warning restore CA5398

    /// <summary>Takes ownership of a certificate, and returns one whose private key TLS can use.</summary>
    /// <remarks>
    /// Schannel refuses keys that exist only in this process's memory (dotnet/runtime#114640). On Windows, the key is
    /// therefore imported into the system's key storage, as not exportable.
    /// </remarks>
    /// <exception cref="CryptographicException">Windows could not store the key.</exception>
    public static X509Certificate2 PrepareCertificate(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows()) return certificate;

        byte[] archive = certificate.Export(X509ContentType.Pkcs12);
        try
        {
            X509Certificate2 imported = Import(archive);
            Imported.Add(imported, null);
            return imported;
        }
        finally
        {
            CryptographicOperations.ZeroMemory(archive);
            certificate.Dispose();
        }
    }

    /// <summary>Deletes the imported keys only after the exit handlers that have been registered so far.</summary>
    public static void DeleteKeysLast()
    {
        AppDomain.CurrentDomain.ProcessExit -= DeleteKeys;
        AppDomain.CurrentDomain.ProcessExit += DeleteKeys;
    }

    private static void DeleteKeys(object? sender, EventArgs arguments)
    {
        foreach ((X509Certificate2 certificate, _) in Imported) certificate.Dispose();
    }

    private static X509Certificate2 Import(byte[] archive)
    {
        try
        {
            return X509CertificateLoader.LoadPkcs12(archive, password: null, X509KeyStorageFlags.UserKeySet);
        }
        catch (CryptographicException)
        {
            // IIS and App Service can run a process without a user profile, and so without the user's key storage.
            return X509CertificateLoader.LoadPkcs12(archive, password: null, X509KeyStorageFlags.MachineKeySet);
        }
    }
}
