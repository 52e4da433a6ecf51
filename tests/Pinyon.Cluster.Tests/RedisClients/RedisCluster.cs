using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Cluster.Tests.Monitoring;
using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>
/// Server processes with both Redis ports, and the settings with which docs/server/redis.md connects clients to them.
/// Nodes are numbered from 0.
/// </summary>
internal sealed class RedisCluster(int size) : IAsyncDisposable
{
    /// <summary>The only database whose keys have a replica.</summary>
    public const int ReplicatedDatabase = 3;

    private readonly int[] _ports = [.. Enumerable.Range(0, size).Select(_ => Ports.Next())];
    private readonly int[] _clusterPorts = [.. Enumerable.Range(0, size).Select(_ => Ports.Next())];
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-redis-");
    private string[] _securityFlags = [];

    public LocalCluster Processes { get; } = LocalCluster.WithFreePorts(size);

    /// <summary>Further flags for every node.</summary>
    public string[] Flags { get; init; } = [];

    /// <summary>The memory for each node's entries.</summary>
    public string Memory { get; init; } = "64MB";

    /// <summary>The group options of <see cref="ReplicatedDatabase"/>.</summary>
    public string ReplicatedOptions { get; init; } = "replicas=1";

    /// <summary>Whether database 0 has hash tags, without which there is no port for cluster mode.</summary>
    public bool HasHashTags { get; init; } = true;

    /// <summary>The last node, which is the same as node 0 in a cluster of one.</summary>
    public int LastNode => size - 1;

    /// <summary>A token that may read and write, or null if the nodes need no token and no TLS.</summary>
    public string? Token { get; private set; }

    /// <summary>A token for monitoring tools, or null if the nodes need no token.</summary>
    public string? MonitoringToken { get; private set; }

    /// <summary>The self-signed certificate of the nodes. The file exists only if the nodes use TLS.</summary>
    public string CertificateFile => Path.Combine(_directory.FullName, "node.pem");

    /// <summary>The name in the certificate, or else the address that nodes advertise in cluster mode.</summary>
    private string Host => Token is null ? "127.0.0.1" : "localhost";

    private string TokenFile => Path.Combine(_directory.FullName, "tokens");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Makes the nodes that start afterwards require a token and TLS.</summary>
    public async Task SecureAsync()
    {
        string keyFile = Path.Combine(_directory.FullName, "node.key");
        await Tool.RunAsync(
            "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-subj", "/CN=cache", "-addext", "subjectAltName=DNS:localhost", "-keyout", keyFile,
            "-out", CertificateFile);
        Token = await CreateTokenAsync("shop", "read,write");
        MonitoringToken = await CreateTokenAsync("monitoring", "read,admin");
        _securityFlags =
            ["--tokens", TokenFile, "--insecure-peers", "--http-cert", CertificateFile, "--http-key", keyFile];
    }

    /// <summary>Starts a node, which joins another one, and waits until its Redis ports are open.</summary>
    public async Task StartNodeAsync(int node, int joins = 0)
    {
        ServerNode server = Processes.Nodes[node];
        string[] clusterMode = HasHashTags ? ["--resp-cluster", $"{_clusterPorts[node]}"] : [];
        string tags = HasHashTags ? "on" : "off";
        await server.StartAsync(
        [
            "--join", Processes.Nodes[joins].Peer, "--memory", Memory,
            "--resp", $"{_ports[node]}", .. clusterMode,
            "--groups", $"default;hash-tags={tags},replicated;db={ReplicatedDatabase};{ReplicatedOptions}",
            .. _securityFlags, .. Flags,
        ]);
        await server.Process.LineAsync(HasHashTags ? "Redis Cluster clients at" : "Redis clients at", Cancellation);
    }

    public async Task KillNodeAsync(int node)
    {
        RunningProcess process = Processes.Nodes[node].Process;
        Signals.SendKill(process.Id);
        await process.ExitAsync(Cancellation);
    }

    /// <summary>Waits until the given nodes are the only members, and have finished migrating slots.</summary>
    public async Task SettleAsync(params int[] members)
    {
        ServerNode[] servers = [.. members.Select(node => Processes.Nodes[node])];
        await Task.WhenAll(servers.Select(server => Processes.SeesAsync(server, servers.Length)));
        await Processes.SettledAsync(servers);
    }

    public int GetPort(int node, bool clusterMode = false) => clusterMode ? _clusterPorts[node] : _ports[node];

    public string GetUrl(int node, bool clusterMode = false)
    {
        string address = $"{Host}:{GetPort(node, clusterMode)}";
        return Token is null ? $"redis://{address}" : $"rediss://:{Token}@{address}";
    }

    /// <summary>Returns the arguments that connect redis-cli or redis-benchmark to a node.</summary>
    public string[] GetArguments(int node, bool clusterMode = false)
    {
        string[] address = ["-h", Host, "-p", $"{GetPort(node, clusterMode)}"];
        return Token is null ? address : [.. address, "--tls", "-a", Token, "--cacert", CertificateFile];
    }

    /// <summary>Returns the options that connect StackExchange.Redis to a node.</summary>
    public ConfigurationOptions GetOptions(int node, bool clusterMode = false)
    {
        string security = Token is null ? "" : $",ssl=true,password={Token}";
        var options = ConfigurationOptions.Parse($"{Host}:{GetPort(node, clusterMode)}{security}");

        // New processes on a busy machine can exceed the default of five seconds.
        options.ConnectTimeout = 20_000;
        options.AsyncTimeout = 20_000;
        options.SslClientAuthenticationOptions = TrustCertificate;
        return options;
    }

    public async ValueTask DisposeAsync()
    {
        await Processes.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private async Task<string> CreateTokenAsync(string name, string permissions)
    {
        await using RunningProcess command = ServerNode.Run("--new-token", $"{name}:{permissions}");
        (await command.ExitAsync(Cancellation)).ShouldBe(0, command.Output);
        string[] lines = command.Output.Split('\n');
        string fileLine = lines.Single(line => line.StartsWith($"{name} ", StringComparison.Ordinal));
        await File.AppendAllLinesAsync(TokenFile, [fileLine], Cancellation);
        return lines.Single(line => line.StartsWith("  ", StringComparison.Ordinal)).Trim();
    }

    private SslClientAuthenticationOptions TrustCertificate(string host)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.ImportFromPemFile(CertificateFile);
        return new SslClientAuthenticationOptions
        {
            TargetHost = host,
            CertificateChainPolicy = policy,
        };
    }
}
