using System.Diagnostics;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Identity;

/// <summary>Runs the commands of the security page that create and rotate credentials.</summary>
[Trait("Tier", "integration")]
public sealed class SecurityPageTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_documented_commands_create_usable_secret_and_certificate_files()
    {
        Tier.RequireProgram("openssl");
        DirectoryInfo directory = Directory.CreateTempSubdirectory("pinyon");
        try
        {
            string guide = await File.ReadAllTextAsync(Path.Combine(Root(), "docs/operate/security.md"), Token);

            // The commands that need a server run in Pinyon.Cluster.Tests.
            IEnumerable<string> commands =
                from part in guide.Split("```bash\n").Skip(1)
                let script = part.Split("```")[0]
                where script.Contains("openssl", StringComparison.Ordinal)
                from line in script.Split('\n')
                where !line.StartsWith("pinyon-server", StringComparison.Ordinal)
                select line;
            await RunAsync(string.Join('\n', commands), directory.FullName);

            string PathOf(string file) => Path.Combine(directory.FullName, file);
            PeerIdentity.FromSecret("node1", PathOf("pinyon.secret")).Dispose();
            PeerIdentity.FromCertificate(
                "node1", new(PathOf("node1.pem"), PathOf("node1.key"), PathOf("ca.pem"))).Dispose();
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static async Task RunAsync(string commands, string directory)
    {
        using var bash = Process.Start(new ProcessStartInfo("bash", ["-e", "-c", commands])
        {
            WorkingDirectory = directory,
            RedirectStandardError = true,
            UseShellExecute = false,
        })!;
        string complaints = await bash.StandardError.ReadToEndAsync(Token);
        await bash.WaitForExitAsync(Token);
        bash.ExitCode.ShouldBe(0, complaints);
    }

    private static string Root()
    {
        string? directory = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(directory!, "Pinyon.slnx"))) directory = Path.GetDirectoryName(directory);
        return directory!;
    }
}
