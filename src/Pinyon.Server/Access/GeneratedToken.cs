using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Access;

/// <summary>
/// The output of the <c>--new-token NAME:PERMISSIONS[:GROUPS]</c> command, which generates a client's bearer token.
/// </summary>
/// <param name="Line">The line to add to the token file. It contains only the hash of the token.</param>
/// <param name="Note">
/// The message that shows the token itself to the user. It is printed to standard error, so that redirecting the output
/// to the token file does not store the token.
/// </param>
internal sealed record GeneratedToken(string Line, string Note)
{
    private const string ExpectedFormat = "NAME:PERMISSIONS[:GROUPS], such as shop:read,write or shop:read:carts,users";

    public static Parsed<GeneratedToken> Generate(string argument)
    {
        string[] parts = argument.Split(':', count: 2);
        string name = parts[0];
        string permissions = parts.ElementAtOrDefault(1) ?? "";
        Parsed<TokenScope> scope = TokenScope.Parse(permissions);
        if (!scope.IsValid || !StaticList.IsLineName(name))
        {
            string rule = scope.IsValid ? $"NAME is {StaticList.LineNameForm}" : scope.Errors[0];
            return Parsed<GeneratedToken>.Invalid(
                $"takes {ExpectedFormat}, not '{SecretRedactor.Redact(argument)}'; {rule}");
        }

        (string token, string line) = TokenList.Generate(name, permissions);
        string note = $"""
            The token of {name}, which is shown only now:

              {token}

            Clients send it in the header 'Authorization: Bearer TOKEN', and Redis clients
            send it as their password. The file that --tokens names needs this line:


            """;
        return Parsed<GeneratedToken>.Valid(new GeneratedToken($"{line}\n", note));
    }
}
