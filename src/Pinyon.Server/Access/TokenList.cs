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

    private const string Form = "NAME PERMISSIONS HASH, as 'pinyon-server --new-token NAME:PERMISSIONS' prints it";
    private const int TokenBytes = 32;

    /// <summary>
    /// The maximum number of tokens in a file. The number is limited because each request's token is compared with
    /// every entry.
    /// </summary>
    private const int MaxTokens = 1_000;

    /// <summary>
    /// The maximum length of a bearer token in characters. A longer token is rejected without being hashed.
    /// </summary>
    private const int MaxLength = 256;

    private readonly (byte[] Hash, Rights Permissions)[] _tokens;

    private TokenList((byte[] Hash, Rights Permissions)[] tokens) => _tokens = tokens;

    public int Count => _tokens.Length;

    /// <summary>Parses the contents of a token file.</summary>
    /// <exception cref="InvalidDataException">A line is malformed, or the file has too many tokens.</exception>
    public static TokenList Parse(byte[] file)
    {
        string[] lines = Encoding.UTF8.GetString(file).Split('\n');
        List<(byte[], Rights)> tokens = [];
        for (int i = 0; i < lines.Length; i++)
        {
            string[] words = lines[i].Split('#')[0].Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
            if (words.Length == 0) continue;
            tokens.Add(Read(words) ?? throw new InvalidDataException($"line {i + 1} is not {Form}"));
        }

        return tokens.Count <= MaxTokens
            ? new TokenList([.. tokens])
            : throw new InvalidDataException($"it has {tokens.Count} tokens, more than {MaxTokens}");
    }

    /// <summary>
    /// Parses a comma-separated list of permissions, such as <c>read,write</c>. Returns null if the list contains an
    /// unknown permission.
    /// </summary>
    public static Rights? ParseRights(string text)
    {
        Rights rights = Rights.None;
        foreach (string word in text.Split(','))
        {
            Rights right = word switch
            {
                "read" => Rights.Read,
                "write" => Rights.Write,
                "admin" => Rights.Admin,
                _ => Rights.None,
            };
            if (right is Rights.None) return null;
            rights |= right;
        }

        return rights;
    }

    /// <summary>Generates a random bearer token.</summary>
    /// <param name="name">The name that identifies the token in the token file.</param>
    /// <param name="rights">The token's permissions, as a comma-separated list.</param>
    /// <returns>The token, which is not stored anywhere, and the line with its hash to add to the token file.</returns>
    public static (string Token, string Line) Make(string name, string rights)
    {
        string token = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(TokenBytes));
        return (token, $"{name} {rights} {Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(token)))}");
    }

    /// <summary>Returns the permissions of a bearer token, or null if the token is unknown.</summary>
    /// <remarks>
    /// To prevent timing attacks, the lookup takes the same time regardless of which token matches, or whether any
    /// does.
    /// </remarks>
    public Rights? RightsOf(string token)
    {
        if (token.Length > MaxLength) return null;
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(token));
        Rights rights = Rights.None;
        foreach ((byte[] known, Rights granted) in _tokens)
        {
            if (CryptographicOperations.FixedTimeEquals(known, hash)) rights |= granted;
        }

        return rights is Rights.None ? null : rights;
    }

    private static (byte[] Hash, Rights Permissions)? Read(string[] words) =>
        words is [_, { } rights, { Length: 2 * SHA256.HashSizeInBytes } hash]
        && ParseRights(rights) is { } granted
        && hash.All(char.IsAsciiHexDigit)
            ? (Convert.FromHexString(hash), granted)
            : null;
}
