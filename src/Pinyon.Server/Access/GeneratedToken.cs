using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Text;

namespace Pinyon.Server.Access;

/// <summary>
/// The output of the <c>--new-token NAME:PERMISSIONS</c> command, which generates a bearer token for a client.
/// </summary>
/// <param name="Line">The line to add to the token file. It contains only the hash of the token.</param>
/// <param name="Note">
/// The message that shows the token itself to the user. It is printed to standard error, so that redirecting the output
/// to the token file does not store the token.
/// </param>
internal sealed record GeneratedToken(string Line, string Note)
{
    private const string ExpectedFormat =
        "NAME:PERMISSIONS, such as shop:read,write; the permissions are read, write and admin, "
        + "and none implies another";

    public static Parsed<GeneratedToken> Generate(string argument)
    {
        string[] parts = argument.Split(':');
        if (parts is not [{ } name, { } permissions]
            || !StaticList.IsName(name) || TokenList.ParsePermissions(permissions) is null)
        {
            return Parsed<GeneratedToken>.Invalid($"takes {ExpectedFormat}, not '{SecretRedactor.Redact(argument)}'");
        }

        (string token, string line) = TokenList.Generate(name, permissions);
        string note = $"""
            The token of {name}, which is shown only now:

              {token}

            Clients send it in the header 'Authorization: Bearer TOKEN'. The file that
            --tokens names needs this line:


            """;
        return Parsed<GeneratedToken>.Valid(new GeneratedToken($"{line}\n", note));
    }
}
