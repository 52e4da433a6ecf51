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
    public void GetPermissions_TokenOfTheFile_AreThoseOfItsLines(string file, object permissions)
    {
        TokenList list = Parse(file);

        list.GetPermissions("secret").ShouldBe((ClientPermissions)permissions);
        list.GetPermissions("Secret").ShouldBeNull();
        list.GetPermissions("").ShouldBeNull();
        list.GetPermissions(new string('a', 1 << 20)).ShouldBeNull();
    }

    [Theory]
    [InlineData("a")]
    [InlineData($"a read,everything {Hash}")]
    [InlineData($"a , {Hash}")]
    [InlineData($"a read {Hash}0")]
    [InlineData("a read 2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a2")]
    [InlineData("a read zbb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b")]
    [InlineData($"a read {Hash} b")]
    public void Parse_LineOfAnotherForm_IsNamed(string line) =>
        Should.Throw<InvalidDataException>(() => Parse($"\n{line}\n")).Message
            .ShouldBe("line 2 is not NAME PERMISSIONS HASH, as 'pinyon-server --new-token NAME:PERMISSIONS' prints it");

    [Fact]
    public void Parse_MoreTokensThanAllowed_IsRefused()
    {
        string[] lines = [.. Enumerable.Repeat($"a read {Hash}", 1_001)];

        Parse(string.Join('\n', lines[1..])).GetPermissions("secret").ShouldBe(ClientPermissions.Read);
        Should.Throw<InvalidDataException>(() => Parse(string.Join('\n', lines))).Message.ShouldContain("1000");
    }

    [Fact]
    public void Make_Token_IsNewAndKnownByItsLine()
    {
        (string token, string line) = TokenList.Generate("shop", "read,write");

        Parse(line).GetPermissions(token).ShouldBe(ClientPermissions.Read | ClientPermissions.Write);
        line.ShouldStartWith("shop read,write ");
        line.ShouldNotContain(token);
        TokenList.Generate("shop", "read").Token.ShouldNotBe(token);
    }

    private static TokenList Parse(string text) => TokenList.Parse(Encoding.UTF8.GetBytes(text));
}
