using System.Security.Cryptography;
using System.Text;

namespace Pinyon.Server.Access;

/// <summary>
/// The parsed contents of a token file: the permissions of each client token. Tokens are stored only as hashes, so
/// reading the file does not grant access.
/// </summary>
internal sealed class TokenList
{
    // A token file has one token per line, with its name, permissions and SHA-256 hash (64 hexadecimal digits):
    //
    //   # shops
    //   shop    read,write  0a1b…
    //   grafana admin       2c3d…   # until May
    //
    // Tokens are 256 random bits, so a fast hash is sufficient. A name may occur twice while its token is being
    // rotated.

    private const string ExpectedFormat =
        "NAME PERMISSIONS HASH, as 'pinyon-server --new-token NAME:PERMISSIONS' prints it";
    private const int TokenBytes = 32;

    /// <summary>
    /// The maximum number of tokens in a file. The number is limited because each request's token is compared with
    /// every entry.
    /// </summary>
    private const int MaxTokens = 1_000;

    /// <summary>
    /// The maximum length of a bearer token in characters. A longer token is rejected without being hashed.
    /// </summary>
    private const int MaxTokenLength = 256;

    private readonly (byte[] Hash, ClientPermissions Permissions)[] _tokens;

    private TokenList((byte[] Hash, ClientPermissions Permissions)[] tokens) => _tokens = tokens;

    public int Count => _tokens.Length;

    /// <summary>Parses the contents of a token file.</summary>
    /// <exception cref="InvalidDataException">A line is malformed, or the file has too many tokens.</exception>
    public static TokenList Parse(byte[] file)
    {
        string[] lines = Encoding.UTF8.GetString(file).Split('\n');
        List<(byte[], ClientPermissions)> tokens = [];
        for (int i = 0; i < lines.Length; i++)
        {
            string[] fields = lines[i].Split('#')[0].Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
            if (fields.Length == 0) continue;
            tokens.Add(ParseLine(fields) ?? throw new InvalidDataException($"line {i + 1} is not {ExpectedFormat}"));
        }

        return tokens.Count <= MaxTokens
            ? new TokenList([.. tokens])
            : throw new InvalidDataException($"it has {tokens.Count} tokens, more than {MaxTokens}");
    }

    /// <summary>
    /// Parses a comma-separated list of permissions, such as <c>read,write</c>. Returns null if the list contains an
    /// unknown permission.
    /// </summary>
    public static ClientPermissions? ParsePermissions(string text)
    {
        ClientPermissions permissions = ClientPermissions.None;
        foreach (string word in text.Split(','))
        {
            ClientPermissions permission = word switch
            {
                "read" => ClientPermissions.Read,
                "write" => ClientPermissions.Write,
                "admin" => ClientPermissions.Admin,
                _ => ClientPermissions.None,
            };
            if (permission is ClientPermissions.None) return null;
            permissions |= permission;
        }

        return permissions;
    }

    /// <summary>Generates a random bearer token.</summary>
    /// <param name="name">The name that identifies the token in the token file.</param>
    /// <param name="permissions">The token's permissions, as a comma-separated list.</param>
    /// <returns>The token, which is not stored anywhere, and the line with its hash to add to the token file.</returns>
    public static (string Token, string Line) Generate(string name, string permissions)
    {
        string token = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(TokenBytes));
        string hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(token)));
        return (token, $"{name} {permissions} {hash}");
    }

    /// <summary>Returns the permissions of a bearer token, or null if the token is unknown.</summary>
    /// <remarks>
    /// To prevent timing attacks, the lookup takes the same time regardless of which token matches, or whether any
    /// does.
    /// </remarks>
    public ClientPermissions? GetPermissions(string token)
    {
        if (token.Length > MaxTokenLength) return null;
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(token));
        ClientPermissions permissions = ClientPermissions.None;
        foreach ((byte[] knownHash, ClientPermissions granted) in _tokens)
        {
            if (CryptographicOperations.FixedTimeEquals(knownHash, hash)) permissions |= granted;
        }

        return permissions is ClientPermissions.None ? null : permissions;
    }

    private static (byte[] Hash, ClientPermissions Permissions)? ParseLine(string[] fields) =>
        fields is [_, { } permissions, { Length: 2 * SHA256.HashSizeInBytes } hash]
        && ParsePermissions(permissions) is { } granted
        && hash.All(char.IsAsciiHexDigit)
            ? (Convert.FromHexString(hash), granted)
            : null;
}
