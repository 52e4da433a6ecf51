using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Primitives;

namespace Pinyon.Cli.Client;

/// <summary>Reads the access token and the trusted certificates.</summary>
internal static class Credentials
{
    private const int MaxFileCharacters = 4 << 20;

    /// <summary>Returns the token in <paramref name="file"/> if that is given, or else the variable's token.</summary>
    /// <exception cref="CommandException">The file cannot be read, or the token is malformed.</exception>
    public static string? ReadToken(string? file, string? variable)
    {
        string? token = (file is null ? variable : ReadFile("token file", file))?.Trim();
        if (token is null || (token.Length > 0 && !token.AsSpan().ContainsAnyExceptInRange('!', '~'))) return token;

        throw new CommandException(
            ExitCode.Usage,
            $"{file ?? "PINYON_TOKEN"} must contain one token and nothing else.",
            "Use the token that 'pinyon-server --new-token' showed, not the line for the server's token file.");
    }

    /// <summary>Returns a policy that trusts only the certificates in a PEM file.</summary>
    /// <exception cref="CommandException">The file cannot be read, or has no valid certificate.</exception>
    public static X509ChainPolicy ReadTrustedCertificates(string file)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        try
        {
            policy.CustomTrustStore.ImportFromPem(ReadFile("CA file", file));
        }
        catch (CryptographicException exception)
        {
            throw new CommandException(ExitCode.Usage, $"The CA file {file} is invalid: {exception.Message}");
        }

        return policy.CustomTrustStore.Count > 0
            ? policy
            : throw new CommandException(ExitCode.Usage, $"The CA file {file} contains no certificate in PEM format.");
    }

    private static string ReadFile(string description, string file)
    {
        string text;
        try
        {
            using StreamReader reader = TextDecoder.CreateReader(File.OpenRead(file));
            char[] buffer = GC.AllocateUninitializedArray<char>(MaxFileCharacters);
            text = new string(buffer, 0, reader.ReadBlock(buffer));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new CommandException(ExitCode.Usage, $"Cannot read the {description}: {exception.Message}");
        }

        // The text around PEM data is a comment, which may have any encoding.
        return TextDecoder.IsValid(text) || PemEncoding.TryFind(text, out _)
            ? text
            : throw new CommandException(ExitCode.Usage, $"The {description} {file} {TextDecoder.InvalidText}.");
    }
}
