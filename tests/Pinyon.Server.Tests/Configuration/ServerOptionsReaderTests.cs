using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Access;
using Pinyon.TestKit;

namespace Pinyon.Server.Tests.Configuration;

public sealed class ServerOptionsReaderTests
{
    [Fact]
    public void An_empty_configuration_yields_a_single_node_cluster_with_the_defaults()
    {
        using var scene = new TestMachine();

        ServerOptions options = scene.OptionsOf();

        options.Node.Name.ShouldBe("host7");
        options.Http.ToString().ShouldBe("127.0.0.1:8080");
        options.Peer.ToString().ShouldBe("127.0.0.1:7946");
        OwnAddress.Resolve(options.Node).ShouldBe(new HostPort("127.0.0.1", 7946));
        options.Node.CreateStaticMembership().Current.Members.ShouldBe([new Member("host7", "127.0.0.1:7946")]);
        options.Node.MemoryBytes.ShouldBe(2L << 30);
        options.MaxConnections.ShouldBe(10_000);
        options.MaxBodyBytes.ShouldBe(64 << 20);
        options.Node.RequestTimeout.ShouldBe(TimeSpan.FromSeconds(3));
        options.DrainTimeout.ShouldBe(TimeSpan.FromSeconds(5));
        options.LogsJson.ShouldBeFalse();
        options.LogLevel.ShouldBe(LogLevel.Information);
    }

    [Theory]
    [InlineData("--key-patterns user:*:cart,price:* --groups shop;audit-ratio=0.01")]
    [InlineData("--config shop.json")]
    public void Key_patterns_and_the_audit_ratio_are_read_into_the_options(string flags)
    {
        using var scene = new TestMachine();
        scene.WithFile(
            "shop.json", """{"KeyPatterns": ["user:*:cart", "price:*"], "Groups": {"shop": {"AuditRatio": 0.01}}}""");

        PinyonOptions node = scene.OptionsOf(flags.Split(' ')).Node;

        node.KeyPatterns.ShouldBe(["user:*:cart", "price:*"]);
        node.Groups.Single(group => group.Name == "shop").AuditRatio.ShouldBe(0.01);
    }

    [Fact]
    public void Errors_for_too_many_key_patterns_or_a_bad_audit_ratio_state_the_limit()
    {
        using var scene = new TestMachine();

        scene.ErrorsOf("--key-patterns", string.Join(',', Enumerable.Range(0, 33)))
            .ShouldHaveSingleItem().ShouldMatch("--key-patterns.*at most 32");
        scene.ErrorsOf("--groups", "shop;audit-ratio=2").ShouldHaveSingleItem().ShouldContain("from 0 to 1");
    }

    [Fact]
    public void Each_flag_sets_its_corresponding_option()
    {
        using var scene = new TestMachine();

        ServerOptions options = scene.OptionsOf(
            "--name", "n2", "--http", "0.0.0.0:9528", "--peer-listen=[::]:7947", "--insecure-peers",
            "--static", "n1=a:1,n2=b:2",
            "--advertise", "b:2", "--memory", "1GB", "--max-connections", "7", "--max-body", "1MB",
            "--request-timeout", "500ms", "--drain-timeout", "0s", "--log-format", "JSON", "--log-level", "debug");

        options.Node.Name.ShouldBe("n2");
        options.Http.ToString().ShouldBe("0.0.0.0:9528");
        options.Peer.ToString().ShouldBe("[::]:7947");
        OwnAddress.Resolve(options.Node).ShouldBe(new HostPort("b", 2));
        options.Node.Members.ShouldBe([new Member("n1", "a:1"), new Member("n2", "b:2")]);
        options.Node.MemoryBytes.ShouldBe(1 << 30);
        options.MaxConnections.ShouldBe(7);
        options.MaxBodyBytes.ShouldBe(1 << 20);
        options.Node.RequestTimeout.ShouldBe(TimeSpan.FromMilliseconds(500));
        options.DrainTimeout.ShouldBe(TimeSpan.Zero);
        options.LogsJson.ShouldBeTrue();
        options.LogLevel.ShouldBe(LogLevel.Debug);
    }

    [Theory]
    [InlineData("--name n1 --static n1=a:1,n2=b:2 --peer-listen 0.0.0.0:1", "a:1")]
    [InlineData("--advertise cache.example:1 --peer-listen 0.0.0.0:1", "cache.example:1")]
    [InlineData("--peer-listen 10.0.0.5:1", "10.0.0.5:1")]
    [InlineData("--peer-listen 1", "127.0.0.1:1")]
    public void The_advertise_address_defaults_to_the_member_list_entry_or_listen_address(string line, string advertise)
    {
        using var scene = new TestMachine();

        ServerOptions options = scene.OptionsOf([.. line.Split(' '), "--insecure-peers"]);

        OwnAddress.Resolve(options.Node).ToString().ShouldBe(advertise);
    }

    [Fact]
    public void Discovery_is_enabled_unless_a_static_member_list_is_given()
    {
        using var scene = new TestMachine();

        scene.OptionsOf("--join", "localhost:1, [::1]:2").Node.Seeds
            .ShouldBe([new HostPort("localhost", 1), new HostPort("::1", 2)]);
        scene.OptionsOf().Node.Seeds.ShouldBeEmpty();
        ClusterPlan.Of(scene.OptionsOf().Node).Kind.ShouldBe(ClusterKind.Gossip);
        ClusterPlan.Of(scene.OptionsOf("--name", "n1", "--static", "n1=a:1").Node).Kind.ShouldBe(ClusterKind.Static);
    }

    [Fact]
    public void A_peer_secret_or_certificate_allows_a_public_peer_port()
    {
        using var authority = new TestAuthority();
        using X509Certificate2 own = authority.Issue("host7");
        using ECDsa key = own.GetECDsaPrivateKey()!;
        using TestMachine scene = new TestMachine()
            .WithFile("secret", new string('0', 32)).WithFile("a", own.ExportCertificatePem())
            .WithFile("b", key.ExportPkcs8PrivateKeyPem()).WithFile("c", authority.Pem);
        string directory = scene.Directory + Path.DirectorySeparatorChar;

        PinyonOptions secret = scene.OptionsOf("--peer-listen", "10.0.0.1:1", "--peer-secret-file", "secret").Node;
        PinyonOptions certificate = scene.OptionsOf(
            "--peer-listen", "10.0.0.1:1", "--peer-cert", "a", "--peer-key", "b", "--peer-ca", "c").Node;

        (secret.PeerSecretFile, secret.PeerCertificate, secret.InsecurePeers)
            .ShouldBe((directory + "secret", null, false));
        certificate.PeerCertificate
            .ShouldBe(new PeerCertificateFiles(directory + "a", directory + "b", directory + "c"));
        PinyonOptions plain = scene.OptionsOf().Node;
        (plain.PeerSecretFile, plain.PeerCertificate, plain.InsecurePeers).ShouldBe((null, null, false));
    }

    [Fact]
    public void A_members_file_supplies_the_members_and_the_path_to_watch()
    {
        using TestMachine scene = new TestMachine().WithFile("members", "# two\nn1=a:1\nn2=b:2\n");

        ServerOptions options = scene.OptionsOf("--name", "n2", "--members-file", "members");

        options.Node.Members.ShouldBe([new Member("n1", "a:1"), new Member("n2", "b:2")]);
        OwnAddress.Resolve(options.Node).ToString().ShouldBe("b:2");
        File.ReadAllText(options.MembersFile.ShouldNotBeNull()).ShouldStartWith("# two");
        scene.OptionsOf().MembersFile.ShouldBeNull();
    }

    [Fact]
    public void An_invalid_members_file_is_reported_together_with_other_errors()
    {
        using TestMachine scene =
            new TestMachine().WithFile("members", "n1=a:1,n1=b:2,x").WithFile("others", "n1=a:1\n");
        string file = Path.Combine(Path.GetDirectoryName(scene.OptionsOf("--name", "n1", "--members-file", "others")
            .MembersFile)!, "members");

        scene.ErrorsOf("--name", "n1", "--members-file", "members", "--static", "n1=a:1", "--memory", "1MB").ShouldBe(
        [
            "--static and --members-file both list the members; use one.",
            $"--members-file takes entries of the form NAME=HOST:PORT, not 'x', in {file}.",
            $"--members-file names two members 'n1', in {file}.",
            "--memory must be 16MB or more, not 1MB.",
        ]);
        scene.ErrorsOf("--name", "n3", "--members-file", "others").ShouldBe(
            ["--members-file has no entry for this node: --name is 'n3', and the list names 'n1'."]);
        scene.ErrorsOf("--members-file", "none").Single().ShouldEndWith("none, which does not exist.");
    }

    [Fact]
    public void A_low_open_file_limit_caps_the_number_of_client_connections()
    {
        using var scene = new TestMachine { MaxDescriptors = 1_024 };

        ServerOptions options = scene.OptionsOf();
        int fitting = options.MaxConnections;
        fitting.ShouldBeInRange(100, 1_000);
        options.Warnings.ShouldHaveSingleItem().ShouldBe(
            $"--max-connections is {fitting}, not 10000: the limit of open files (ulimit -n) is 1024.");

        scene.OptionsOf("--max-connections", $"{fitting}").Warnings.ShouldBeEmpty();
        scene.ErrorsOf("--max-connections", $"{fitting + 1}").ShouldBe([
            $"--max-connections is {fitting + 1}, but the limit of open files (ulimit -n) is 1024, "
                + $"which leaves {fitting} for clients.",
        ]);
        scene.OptionsOf("--groups", "a=file:/tmp;max-concurrent-loads=50").MaxConnections.ShouldBe(fitting - 50);
    }

    [Fact]
    public void An_open_file_limit_that_leaves_nothing_for_clients_is_an_error()
    {
        using var scene = new TestMachine { MaxDescriptors = 256 };

        scene.ErrorsOf().ShouldHaveSingleItem().ShouldStartWith(
            "No file descriptors are left for clients: the limit of open files (ulimit -n) is 256; raise it to ");
    }

    [Fact]
    public void A_setting_comes_from_the_source_with_the_highest_priority()
    {
        using TestMachine scene = new TestMachine()
            .WithFile("appsettings.json", """{"Pinyon": {"MaxConnections": 1}, "Logging": {"Console": "not ours"}}""");
        scene.OptionsOf().MaxConnections.ShouldBe(1);

        scene.WithFile("cache.json", """{"max-connections": 2}""");
        scene.OptionsOf("--config", "cache.json").MaxConnections.ShouldBe(2);

        scene.WithVariable("PINYON__MAX_CONNECTIONS", "3");
        scene.OptionsOf("--config", "cache.json").MaxConnections.ShouldBe(3);

        scene.OptionsOf("--config", "cache.json", "--max-connections", "4").MaxConnections.ShouldBe(4);
    }

    [Fact]
    public void Settings_from_different_sources_are_merged()
    {
        using TestMachine scene = new TestMachine()
            .WithFile("appsettings.json", """{"pinyon": {"memoryBytes": "32MB"}}""")
            .WithFile("cache.json", """{"DrainTimeout": "1s"}""")
            .WithVariable("PINYON__CONFIG", "cache.json")
            .WithVariable("pinyon__maxbody", "2MB")
            .WithVariable("PINYON__LOG_LEVEL", "")
            .WithVariable("PINYON", "not ours")
            .WithVariable("PINYON_PORT", "tcp://10.0.0.7:8000")
            .WithVariable("PINYON_SERVICE_PORT", "not ours");

        ServerOptions options = scene.OptionsOf("--name", "n1");

        options.Node.Name.ShouldBe("n1");
        options.Node.MemoryBytes.ShouldBe(32 << 20);
        options.DrainTimeout.ShouldBe(TimeSpan.FromSeconds(1));
        options.MaxBodyBytes.ShouldBe(2 << 20);
        options.LogLevel.ShouldBe(LogLevel.Information);
    }

    [Fact]
    public void A_JSON_array_is_equivalent_to_a_comma_separated_list()
    {
        using TestMachine scene = new TestMachine()
            .WithFile("cache.json", """{"Name": "n1", "Members": ["n1=a:1", "n2=b:2"], "MemoryBytes": null}""");

        scene.OptionsOf("--config", "cache.json").Node.Members
            .ShouldBe([new Member("n1", "a:1"), new Member("n2", "b:2")]);
    }

    [Theory]
    [InlineData("[]")]
    [InlineData("{}")]
    [InlineData("null")]
    [InlineData("\"\"")]
    public void An_empty_value_in_a_config_file_is_treated_as_an_absent_key(string nothing)
    {
        using TestMachine scene = new TestMachine().WithFile(
            "cache.json", $$"""{"Groups": {{nothing}}, "Members": {{nothing}}, "MemoryBytes": {{nothing}}}""");

        scene.OptionsOf("--config", "cache.json").Groups.ShouldBeEmpty();
    }

    [Fact]
    public void An_invalid_value_is_ignored_when_a_higher_priority_source_overrides_it()
    {
        using TestMachine scene = new TestMachine().WithVariable("PINYON__MEMORY_BYTES", "lots");

        scene.OptionsOf("--memory", "16MB").Node.MemoryBytes.ShouldBe(16 << 20);
    }

    [Theory]
    [InlineData("--help")]
    [InlineData("-h")]
    [InlineData("-?")]
    [InlineData("--help --memory nonsense --version")]
    public void The_help_flag_takes_precedence_over_all_other_arguments(string line)
    {
        using var scene = new TestMachine();

        ConfigurationResult result = scene.Read(line.Split(' '));

        result.Text.ShouldBe(HelpText.GetShortHelp());
        result.Errors.ShouldBeEmpty();
        result.Options.ShouldBeNull();
    }

    [Theory]
    [InlineData("")]
    [InlineData("shop")]
    [InlineData("shop:")]
    [InlineData("shop:read,all")]
    [InlineData("my shop:read")]
    [InlineData("shop:read:")]
    [InlineData("shop:read:carts, users")]
    [InlineData("shop:read:carts#1")]
    public void Generating_a_token_requires_a_name_and_permissions(string wanted)
    {
        using var scene = new TestMachine();

        scene.ErrorsOf("--new-token", wanted).ShouldHaveSingleItem()
            .ShouldStartWith("--new-token takes NAME:PERMISSIONS[:GROUPS], such as shop:read,write or shop:read:");
    }

    [Fact]
    public void A_new_token_is_printed_separately_from_its_line_for_the_token_file()
    {
        using var scene = new TestMachine();

        ConfigurationResult result = scene.Read("--new-token", "shop:read,write");

        result.Text.ShouldNotBeNull().Split(' ')[..2].ShouldBe(["shop", "read,write"]);
        string token = result.Note.ShouldNotBeNull().Split('\n')[2].Trim();
        TokenList.Parse(Encoding.UTF8.GetBytes(result.Text)).GetGrant(token).Permissions()
            .ShouldBe(ClientPermissions.Read | ClientPermissions.Write);
    }

    [Fact]
    public void The_version_flag_prints_only_the_program_name_and_version()
    {
        using var scene = new TestMachine();

        scene.Read("--version").Text.ShouldNotBeNull()
            .ShouldMatch(@"^pinyon-server 0\.4\.0(\+[0-9a-f]{40})?, peer protocol 4 to 5\n$");
    }
}
