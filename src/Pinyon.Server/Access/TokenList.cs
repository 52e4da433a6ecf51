using System.Security.Cryptography;
using System.Text;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;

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
    //   shop    read,write:carts,users  0a1b…
    //   shop    read:prices             0a1b…
    //   grafana admin                   2c3d…   # until May
    //
    // Tokens are 256 random bits, so a fast hash is sufficient. A name may occur twice while its token is being
    // rotated. The permissions of lines with the same hash add up. The groups precede the hash, so that a truncated
    // line is an error and not a token for all groups. Skipping a line can therefore only take permissions away.

    private const string ExpectedFormat =
        "NAME PERMISSIONS[:GROUPS] HASH, as 'pinyon-server --new-token' prints it";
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

    private readonly (byte[] Hash, ClientGrant Grant)[] _tokens;

    private TokenList(List<(string Name, string Hash, TokenScope Scope)> lines, string? error)
    {
        Error = error;
        _tokens =
        [
            .. lines.GroupBy(line => line.Hash, StringComparer.OrdinalIgnoreCase)
                .Select(token => (
                    Convert.FromHexString(token.Key),
                    new ClientGrant(token.Select(line => line.Scope)) { TokenName = token.First().Name })),
        ];
        Groups = [.. lines.SelectMany(line => line.Scope.Groups).Distinct(StringComparer.Ordinal)];
        DataClientCount = lines.Where(line => line.Scope.Permissions is not ClientPermissions.Admin)
            .DistinctBy(line => line.Name, StringComparer.Ordinal)
            .Count();
    }

    /// <summary>The first mistake in the file, or null. The list has the tokens of all valid lines.</summary>
    public string? Error { get; }

    /// <summary>Whether the file has no valid token, so that even administrators are refused.</summary>
    public bool IsUnusable => _tokens.Length == 0;

    /// <summary>The number of distinct names among the tokens that may read or write entries.</summary>
    public int DataClientCount { get; }

    /// <summary>The names of the cache groups to which any token is limited.</summary>
    public IReadOnlyList<string> Groups { get; }

    /// <summary>Returns a list without tokens, for a file that cannot be read.</summary>
    public static TokenList FromError(string error) => new([], error);

    /// <summary>Parses a token file. A malformed line is skipped, and sets <see cref="Error"/>.</summary>
    public static TokenList Parse(byte[] file)
    {
        List<(string Name, string Hash, TokenScope Scope)> tokens = [];
        string? error = null;
        foreach ((int index, string line) in TextDecoder.GetLinesWithoutComments(TextDecoder.Decode(file)).Index())
        {
            if (line.Length == 0) continue;
            var token = ParseLine(line);
            if (token.IsValid) tokens.Add(token.Value);
            else error ??= $"line {index + 1} {token.Errors[0]}";
        }

        return tokens.Count <= MaxTokens
            ? new TokenList(tokens, error)
            : FromError($"it has {tokens.Count} tokens, more than {MaxTokens}");
    }

    /// <summary>Generates a random bearer token.</summary>
    /// <param name="name">The name that identifies the token in the token file.</param>
    /// <param name="permissions">The token's permissions, in the text form of <see cref="TokenScope"/>.</param>
    /// <returns>The token, which is not stored anywhere, and the line with its hash to add to the token file.</returns>
    public static (string Token, string Line) Generate(string name, string permissions)
    {
        string token = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(TokenBytes));
        string hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(token)));
        return (token, $"{name} {permissions} {hash}");
    }

    /// <summary>Returns the permissions of a bearer token, or <see cref="ClientGrant.UnknownToken"/>.</summary>
    /// <remarks>
    /// To prevent timing attacks, the lookup takes the same time regardless of which token matches, or whether any
    /// does.
    /// </remarks>
    public ClientGrant GetGrant(string token)
    {
        ClientGrant result = ClientGrant.UnknownToken;
        if (token.Length > MaxTokenLength) return result;
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(token));
        foreach ((byte[] knownHash, ClientGrant grant) in _tokens)
        {
            if (CryptographicOperations.FixedTimeEquals(knownHash, hash)) result = grant;
        }

        return result;
    }

    /// <summary>Aborts the running requests of the tokens that <paramref name="next"/> removes or restricts.</summary>
    public void ReplaceWith(TokenList next)
    {
        foreach ((byte[] hash, ClientGrant grant) in _tokens)
        {
            grant.ReplaceWith(Array.Find(next._tokens, token => token.Hash.AsSpan().SequenceEqual(hash)).Grant);
        }
    }

    private static Parsed<(string Name, string Hash, TokenScope Scope)> ParseLine(string line)
    {
        if (!TextDecoder.IsValid(line)) return new(default, [TextDecoder.InvalidText]);
        if (line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries) is not [var name, var scopeText, var hash])
        {
            return Malformed("a line has three fields, separated by spaces");
        }

        if (!StaticList.IsLineName(name)) return Malformed($"NAME is {StaticList.LineNameForm}");
        if (hash.Length != 2 * SHA256.HashSizeInBytes || !hash.All(char.IsAsciiHexDigit))
        {
            return Malformed("the hash has 64 hexadecimal digits");
        }

        Parsed<TokenScope> scope = TokenScope.Parse(scopeText);
        return scope.IsValid ? new((name, hash, scope.Value), []) : Malformed(scope.Errors[0]);

        static Parsed<(string, string, TokenScope)> Malformed(string rule) =>
            new(default, [$"is not {ExpectedFormat}; {rule}"]);
    }
}
