using System.Net;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests a node that starts with other peer credentials than the running members.</summary>
[Trait("Tier", "full")]
public sealed class RefusedCredentialsTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon");
    private readonly int _memberPort = Ports.Next();
    private readonly int _newcomerPort = Ports.Next();

    // Each letter stands for one line of a secret file.
    [Theory]
    [InlineData("a", "b")]
    [InlineData("a", "ba")]
    [InlineData("a", "")]
    [InlineData("", "a")]
    public async Task A_node_whose_credentials_are_refused_stays_unready_and_says_why(
        string secrets, string wrongSecrets)
    {
        string members = $"Pinyon:Members=member=127.0.0.1:{_memberPort},newcomer=127.0.0.1:{_newcomerPort},"
            + $"down=127.0.0.1:{Ports.Next()}";
        using Application member = Create("member", _memberPort, secrets, members);
        using Application newcomer = Create("newcomer", _newcomerPort, wrongSecrets, members);
        await member.StartAsync();

        await newcomer.StartAsync();

        GetStatus(newcomer).ShouldBe("waiting");
        newcomer.Node.FindProblem(HealthProblem.Membership)
            .ShouldNotBeNull().ShouldMatch($"credentials.*:{_memberPort}");
        newcomer.Log.Lines.ShouldContain(line => line.Contains("credentials", StringComparison.Ordinal));
        GetStatus(member).ShouldBe("ready");
    }

    [Theory]
    [InlineData("Seeds")]
    [InlineData("Dns")]
    public async Task A_node_joins_without_a_restart_once_its_secret_is_corrected(string option)
    {
        string discovery = $"Pinyon:{option}=localhost:{_memberPort}";
        using Application member = Create("member", _memberPort, "a", discovery);
        using Application newcomer = Create("newcomer", _newcomerPort, "b", discovery);
        await member.StartAsync();
        await newcomer.StartAsync();
        GetStatus(newcomer).ShouldBe("waiting");

        WriteSecrets("newcomer", "a");

        await Wait.UntilAsync(() => GetStatus(newcomer) is not "waiting");
        newcomer.Node.Members.Length.ShouldBe(2);
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static string GetStatus(Application application) =>
        new NodeHealthCheck(application.Node, lifetime: null).Status;

    private Application Create(string name, int port, string secrets, string discovery) => new(
        pinyon => pinyon.Configure(options =>
        {
            options.PeerSecretFile = secrets.Length == 0 ? null : WriteSecrets(name, secrets);
            options.ResolveHost = (_, _) => Task.FromResult<IPAddress[]>([IPAddress.Loopback]);
        }),
        $"Pinyon:Name={name}",
        $"Pinyon:PeerEndpoint=127.0.0.1:{port}",
        discovery);

    private string WriteSecrets(string name, string secrets)
    {
        string file = Path.Combine(_directory.FullName, name);
        File.WriteAllLines(file, secrets.Select(digit => new string(digit, 32)));
        return file;
    }
}
