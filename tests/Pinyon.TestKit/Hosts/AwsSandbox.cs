using Pinyon.TestKit.Processes;

namespace Pinyon.TestKit.Hosts;

/// <summary>
/// The place for every process that can search for AWS credentials: a network namespace without a route to a metadata
/// address, with that source turned off, and without the user's own AWS variables and files.
/// </summary>
internal sealed class AwsSandbox : IDisposable
{
    private readonly HostNetwork _network = HostNetwork.Create(hosts: 1);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-aws-");

    public AwsSandbox()
    {
        // The SDK would use the user's files instead of missing ones.
        Write("config", "");
        Write("credentials", "");
    }

    public Host Host => _network.Hosts[0];

    public string Folder => _directory.FullName;

    /// <summary>The arguments of <c>env</c> that isolate a process. Further variables may follow them.</summary>
    public string[] Variables =>
    [
        .. Environment.GetEnvironmentVariables().Keys.Cast<string>()
            .Where(name => name.StartsWith("AWS_", StringComparison.Ordinal))
            .Select(name => $"--unset={name}"),
        "AWS_EC2_METADATA_DISABLED=true",
        $"AWS_CONFIG_FILE={Path.Combine(Folder, "config")}",
        $"AWS_SHARED_CREDENTIALS_FILE={Path.Combine(Folder, "credentials")}",
    ];

    /// <summary>Replaces a file at once, such as AWS's <c>config</c> or <c>credentials</c>. Returns its path.</summary>
    public string Write(string name, string content)
    {
        string path = Path.Combine(Folder, name);
        File.WriteAllText($"{path}.new", content);
        File.Move($"{path}.new", path, overwrite: true);
        return path;
    }

    /// <summary>Returns a node that will run in the sandbox, with further variables as <c>NAME=VALUE</c>.</summary>
    public ServerNode CreateNode(string name, params string[] variables) =>
        new(name, Ports.Next(), Ports.Next()) { Host = Host, Variables = [.. Variables, .. variables] };

    /// <summary>Runs <c>pinyon-server --check</c> with the value of <c>--groups</c>, and returns its output.</summary>
    public async Task<string> CheckAsync(string groups, params string[] variables)
    {
        string[] command =
            [.. Host.Prefix, "env", .. Variables, .. variables, .. ServerNode.Command, "--check", "--groups", groups];
        await using var process = RunningProcess.Start(command[0], command[1..]);
        await process.ExitAsync(TestContext.Current.CancellationToken);
        return process.Output;
    }

    public void Dispose()
    {
        _network.Dispose();
        _directory.Delete(recursive: true);
    }
}
