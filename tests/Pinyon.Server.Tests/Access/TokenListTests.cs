using System.Text;
using Pinyon.Server.Access;

namespace Pinyon.Server.Tests.Access;

public sealed class TokenListTests
{
    private const string Hash = "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b";   // of "secret"

    [Theory]
    [InlineData($"a read {Hash}", ClientPermissions.Read)]
    [InlineData($"a read,write {Hash}", ClientPermissions.Read | ClientPermissions.Write)]
    [InlineData($"# ours\r\n\r\n\ta  admin  {Hash}  # until May\r\n", ClientPermissions.Admin)]
    [InlineData($"old read {Hash}\nnew write {Hash}", ClientPermissions.Read | ClientPermissions.Write)]
    public void A_token_has_the_permissions_that_its_lines_in_the_file_grant(string file, object permissions)
    {
        TokenList list = Parse(file);

        list.GetGrant("secret").Permissions().ShouldBe((ClientPermissions)permissions);
        list.GetGrant("Secret").Permissions().ShouldBeNull();
        list.GetGrant("").Permissions().ShouldBeNull();
        list.GetGrant(new string('a', 1 << 20)).Permissions().ShouldBeNull();
    }

    [Fact]
    public void Permissions_from_several_lines_are_combined_separately_for_each_group()
    {
        string file = $"a read {Hash}\na write:carts,a%2Cb%20c,x:y {Hash}\na admin:users {Hash.ToUpperInvariant()}";

        ClientGrant grant = Parse(file).GetGrant("secret");

        grant.Permissions().ShouldBe(ClientPermissions.Read);
        grant.Permissions("Carts").ShouldBe(ClientPermissions.Read);
        grant.Permissions("users").ShouldBe(ClientPermissions.Read | ClientPermissions.Admin);
        foreach (string group in (string[])["carts", "a,b c", "x:y"])
        {
            grant.Permissions(group).ShouldBe(ClientPermissions.Read | ClientPermissions.Write);
        }

        grant.CheckGroup("carts", ClientPermissions.Read | ClientPermissions.Write).ShouldBeNull();
        grant.CheckAnyGroup(ClientPermissions.Write | ClientPermissions.Admin).ShouldNotBeNull().Status.ShouldBe(403);
    }

    [Theory]
    [InlineData("a", "three fields")]
    [InlineData($"a read {Hash} b", "three fields")]
    [InlineData($"a read:carts, users {Hash}", "three fields")]
    [InlineData($"a read:carts#1 {Hash}", "three fields")]
    [InlineData($"a read,everything {Hash}", "read, write and admin")]
    [InlineData($"a , {Hash}", "read, write and admin")]
    [InlineData($"a :carts {Hash}", "read, write and admin")]
    [InlineData($"a read: {Hash}", "must not be empty")]
    [InlineData($"a read:carts, {Hash}", "must not be empty")]
    [InlineData($"a read {Hash}0", "64 hexadecimal")]
    [InlineData("a read 2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a2", "64 hexadecimal")]
    [InlineData("a read zbb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b", "64 hexadecimal")]
    public void The_error_for_a_malformed_line_names_the_line_and_the_violated_rule(string line, string rule)
    {
        string message = Parse($"\n{line}\n").Error.ShouldNotBeNull();

        message.ShouldStartWith("line 2 is not NAME PERMISSIONS[:GROUPS] HASH, as 'pinyon-server --new-token' prints");
        message.ShouldContain(rule);
    }

    [Fact]
    public void A_file_with_more_than_1000_tokens_is_refused()
    {
        string[] lines = [.. Enumerable.Repeat($"a read {Hash}", 1_001)];

        Parse(string.Join('\n', lines[1..])).GetGrant("secret").Permissions().ShouldBe(ClientPermissions.Read);
        Parse(string.Join('\n', lines)).Error.ShouldNotBeNull().ShouldContain("1000");
    }

    [Fact]
    public void A_generated_token_is_unique_and_matches_its_generated_file_line()
    {
        (string token, string line) = TokenList.Generate("shop", "read,write");

        Parse(line).GetGrant(token).Permissions().ShouldBe(ClientPermissions.Read | ClientPermissions.Write);
        line.ShouldStartWith("shop read,write ");
        line.ShouldNotContain(token);
        TokenList.Generate("shop", "read").Token.ShouldNotBe(token);
    }

    private static TokenList Parse(string text) => TokenList.Parse(Encoding.UTF8.GetBytes(text));
}
