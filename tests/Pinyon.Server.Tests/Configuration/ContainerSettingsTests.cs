using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>
/// Tests the settings that let a node run in a container without a shell: its address, its secret and its health check.
/// </summary>
public sealed class ContainerSettingsTests
{
    [Theory]
    [InlineData("--peer-listen 0.0.0.0:1", "10.0.0.5:1")]
    [InlineData("--peer-listen 0.0.0.0:1 --dns members:1", "10.0.0.5:1")]
    [InlineData("--peer-listen [::]:1", "[fd00::5]:1")]
    [InlineData("--peer-listen 0.0.0.0:1 --advertise a:2", "a:2")]
    [InlineData("--peer-listen 0.0.0.0:1 --static host7=a:1", "a:1")]
    [InlineData("--peer-listen 1", "127.0.0.1:1")]
    public void A_machine_with_one_usable_address_advertises_the_address_by_default(string flags, string expected)
    {
        using var scene = new TestMachine { Addresses = ["127.0.0.1", "::1", "fe80::5", "fd00::5", "10.0.0.5"] };

        PinyonOptions node = scene.OptionsOf([.. flags.Split(' '), "--insecure-peers"]).Node;

        OwnAddress.Resolve(node).ToString().ShouldBe(expected);
    }

    [Fact]
    public void A_machine_with_two_addresses_needs_an_explicit_advertise_address() =>
        new TestMachine { Addresses = ["10.0.0.5", "172.17.0.1"] }.ErrorsOf(
            "--peer-listen", "0.0.0.0:1", "--insecure-peers")
            .ShouldHaveSingleItem().ShouldContain("; set --advertise to ");

    [Theory]
    [InlineData("--health", "http://127.0.0.1:8000/healthz")]
    [InlineData("--health --http [::]:1 --http-cert node.pem", "https://[::1]:1/healthz")]
    public void The_health_check_targets_the_listen_address_although_the_port_is_in_use(string flags, string expected)
    {
        using TestMachine scene =
            new TestMachine { Probe = _ => "is in use" }.WithVariable("PINYON__HTTP", "0.0.0.0:8000");

        ConfigurationResult result = scene.Read(flags.Split(' '));

        result.Health.ShouldBe(new Uri(expected));
    }

    [Theory]
    [InlineData("--health --http x", "--http ")]
    [InlineData("--generate-secret", "--generate-secret needs --peer-secret-file too.")]
    [InlineData("--generate-secret --peer-secret-file secret", "--generate-secret cannot write the secret: ")]
    public void Unusable_container_flags_produce_a_single_error(string flags, string beginning) =>
        new TestMachine().ErrorsOf(flags.Split(' ')).ShouldHaveSingleItem().ShouldStartWith(beginning);

    [Fact]
    public async Task Concurrent_secret_generation_yields_one_file_that_only_its_owner_can_read()
    {
        const int Members = 8;
        using TestMachine scene = new TestMachine().WithFile("other", "");
        using var start = new Barrier(Members);
        string path = Path.Combine(scene.Directory, "secret");

        string[] read = await Task.WhenAll(Enumerable.Range(0, Members).Select(_ => Task.Factory.StartNew(
            MakeAndRead, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        scene.OptionsOf("--generate-secret", "--peer-secret-file", "secret");

        read.Distinct().ShouldBe([await File.ReadAllTextAsync(path, TestContext.Current.CancellationToken)]);
        Directory.GetFiles(scene.Directory, "secret*").ShouldBe([path]);
        if (OperatingSystem.IsWindows()) return;
        File.GetUnixFileMode(path).ShouldBe(UnixFileMode.UserRead | UnixFileMode.UserWrite);

        string MakeAndRead()
        {
            start.SignalAndWait(TestContext.Current.CancellationToken);
            SecretFileGenerator.WriteIfMissing(path).ShouldBeNull();
            return File.ReadAllText(path);
        }
    }
}
