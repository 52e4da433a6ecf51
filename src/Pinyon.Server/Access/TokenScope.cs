using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Access;

/// <summary>
/// The permissions that one line of the token file grants, and the cache groups to which they apply. The text form is
/// <c>read,write</c> for the whole node, or <c>read,write:carts,users</c> for the listed groups.
/// </summary>
/// <param name="Permissions">The granted permissions.</param>
/// <param name="Groups">The names of the groups, or no names if the permissions apply to the whole node.</param>
internal sealed record TokenScope(ClientPermissions Permissions, ImmutableArray<string> Groups)
{
    /// <summary>Parses the text form. An error does not quote the text, which may be a misplaced token.</summary>
    public static Parsed<TokenScope> Parse(string text)
    {
        string[] parts = text.Split(':', count: 2);
        if (ParsePermissions(parts[0]) is not { } permissions)
        {
            return Parsed<TokenScope>.Invalid("the permissions are read, write and admin, and none implies another");
        }

        string[] groups = parts.Length > 1 ? parts[1].Split(',') : [];
        if (!Array.TrueForAll(groups, IsEncodedGroupName))
        {
            return Parsed<TokenScope>.Invalid(
                "a group's name must not be empty, and a space, comma, # or % in it must be percent-encoded");
        }

        return Parsed<TokenScope>.Valid(
            new TokenScope(permissions, [.. groups.Select(group => Uri.UnescapeDataString(group))]));
    }

    private static bool IsEncodedGroupName(string text) =>
        text.Length > 0 && !text.Any(character => character is '#' || char.IsWhiteSpace(character));

    private static ClientPermissions? ParsePermissions(string text)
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
}
