using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Peering;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Access;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Gives the server its files in the encodings and with the line ends that editors and shells write.</summary>
public sealed class SavedFileTests : IDisposable
{
    private const string Secret = "00112233445566778899aabbccddeeff";

    private readonly TestMachine _machine = new();

    public static MatrixTheoryData<string, string> Forms { get; } =
        new(["utf-8 without BOM", "utf-8", "utf-16", "utf-16BE"], ["\n", "\r\n", "\r"]);

    public void Dispose() => _machine.Dispose();

    [Theory]
    [MemberData(nameof(Forms))]
    public void A_token_file_grants_the_same_permissions_in_every_form(string encoding, string lineEnd)
    {
        (string Token, string Line) reader = TokenList.Generate("reader", "read");
        (string Token, string Line) writer = TokenList.Generate("writer", "write");
        string file = Save("tokens", $"# Jürgen's\n{reader.Line}\n{writer.Line} # until May\n", encoding, lineEnd);

        using var access = new TokenAuthenticator(file, [], NullLogger.Instance, TimeProvider.System);

        access.Authenticate($"Bearer {reader.Token}").Permissions().ShouldBe(ClientPermissions.Read);
        access.Authenticate($"Bearer {writer.Token}").Permissions().ShouldBe(ClientPermissions.Write);
    }

    [Theory]
    [MemberData(nameof(Forms))]
    public void A_secret_file_gives_the_same_key_in_every_form(string encoding, string lineEnd)
    {
        string file = Save("secret", $"# Jürgen's\n{Secret}\n{Secret}00\n", encoding, lineEnd);

        using var saved = PeerIdentity.FromSecret("a", file);
        using var plain = PeerIdentity.FromSecretText("b", Secret, TimeProvider.System);

        plain.Credentials.Accepts([saved.Credentials.LocalCertificate.TargetCertificate.RawData]).ShouldBeTrue();
    }

    [Theory]
    [MemberData(nameof(Forms))]
    public void PEM_files_are_read_in_every_form(string encoding, string lineEnd)
    {
        using var authority = new TestAuthority();
        using X509Certificate2 own = authority.Issue("host7");
        using ECDsa key = own.GetECDsaPrivateKey()!;
        Save("cert", own.ExportCertificatePem(), encoding, lineEnd);
        Save("key", key.ExportPkcs8PrivateKeyPem(), encoding, lineEnd);
        Save("ca", authority.Pem, encoding, lineEnd);
        string flags = "--http-cert cert --http-key key --peer-cert cert --peer-key key --peer-ca ca "
            + "--etcd https://127.0.0.1:2379 --etcd-cert cert --etcd-key key --etcd-ca ca";

        _machine.ErrorsOf(flags.Split(' ')).ShouldBeEmpty();
    }

    [Theory]
    [MemberData(nameof(Forms))]
    public void Members_and_configuration_files_are_read_in_every_form(string encoding, string lineEnd)
    {
        Save("members", "# both\na=a.test:7946 # first\nb=b.test:7946", encoding, lineEnd);
        Save("config", "{ // ours\n\"Name\": \"a\",\n\"MembersFile\": \"members\"\n}", encoding, lineEnd);

        _machine.OptionsOf("--config", "config").Node.Members
            .ShouldBe([new Member("a", "a.test:7946"), new Member("b", "b.test:7946")]);
    }

    [Theory]
    [InlineData("--tokens file")]
    [InlineData("--peer-secret-file file")]
    [InlineData("--members-file file")]
    [InlineData("--config file")]
    [InlineData("--http-cert file --http-key file")]
    [InlineData("--peer-cert file --peer-key file --peer-ca file")]
    [InlineData("--etcd https://127.0.0.1:2379 --etcd-ca file")]
    [InlineData("--etcd https://127.0.0.1:2379 --etcd-cert file --etcd-key file")]
    public void The_error_for_a_file_that_cannot_be_decoded_says_so(string flags)
    {
        foreach (byte[] content in (byte[][])[Encoding.Latin1.GetBytes("Jürgen\n"), Encoding.Unicode.GetBytes("a b\n")])
        {
            _machine.WithFile("file", content);

            _machine.ErrorsOf(flags.Split(' ')).ShouldHaveSingleItem().ShouldContain("is not UTF-8");
        }
    }

    [Theory]
    [InlineData("utf-8", "\r", "café")]
    [InlineData("utf-16", "\r\n", "café")]
    [InlineData("iso-8859-1", "\n", "is not UTF-8")]
    [Trait("Tier", "integration")]
    public async Task The_shell_decodes_its_input_or_refuses_the_line(string encoding, string lineEnd, string output)
    {
        string input = Save("input", "set a café\nget a\nset b nut\nget b\n", encoding, lineEnd);

        await using var node = RunningProcess.Start("sh", [
            "-c", "exec \"$@\" <\"$0\"", input, .. ServerNode.Command,
            "--interactive", "--memory", "32MB", "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}",
        ]);

        (await node.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, node.Output);
        node.Output.ShouldContain(output);
        node.Output.ShouldNotContain("\uFFFD");
        node.Output.Split('\n').ShouldContain("nut");
    }

    private string Save(string name, string text, string encodingName, string lineEnd)
    {
        Encoding encoding =
            encodingName is "utf-8 without BOM" ? new UTF8Encoding() : Encoding.GetEncoding(encodingName);
        _machine.WithFile(name, [.. encoding.Preamble, .. encoding.GetBytes(text.ReplaceLineEndings(lineEnd))]);
        return Path.Combine(_machine.Directory, name);
    }
}
