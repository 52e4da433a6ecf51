using Pinyon.TestKit.Hosts;

namespace Pinyon.TestKit.Processes;

/// <summary>A real S3 store, SeaweedFS, with one private bucket, on the loopback address of a sandbox.</summary>
/// <remarks>Pass <see cref="Variables"/> to <see cref="AwsSandbox.CreateNode"/> for a node that reads it.</remarks>
internal sealed class ObjectStore : IAsyncDisposable
{
    public const string Bucket = "shop";
    public const string AccessKey = "AKIAPINYONTESTS";
    public const string SecretKey = "cone-4711";

    private const string Weed = "/opt/pinyon-tests/seaweedfs-4/bin/weed";

    /// <summary>The size from which an object needs a volume. A smaller one is stored in its folder's entry.</summary>
    private const int MinVolumeBytes = 1 << 16;

    private const string Identities = $$"""
        {"identities": [{
          "name": "cache",
          "credentials": [{"accessKey": "{{AccessKey}}", "secretKey": "{{SecretKey}}"}],
          "actions": ["Read", "List"]
        }]}
        """;

    private static readonly string[] Services = ["s3", "filer", "master", "volume"];

    // Each service has a port for HTTP and one for gRPC. They must be unique on the machine despite the namespace,
    // because SeaweedFS names socket files in /tmp after them.
    private readonly int _firstPort = Ports.Next(2 * Services.Length);
    private AwsSandbox? _sandbox;
    private RunningProcess? _process;

    /// <summary>The sandbox in which the store runs, once it has started.</summary>
    public AwsSandbox Sandbox => _sandbox ?? throw new InvalidOperationException("Not started.");

    public string Endpoint => $"http://127.0.0.1:{GetPort("s3")}";

    /// <summary>The environment variables with the store's endpoint and credentials.</summary>
    public string[] Variables =>
        [$"AWS_ENDPOINT_URL={Endpoint}", $"AWS_ACCESS_KEY_ID={AccessKey}", $"AWS_SECRET_ACCESS_KEY={SecretKey}"];

    /// <summary>Starts the store unless it is running. Skips the test if SeaweedFS is not installed.</summary>
    public async Task StartAsync()
    {
        if (_process is not null) return;
        Tier.Require(File.Exists(Weed), "SeaweedFS is not installed");
        _sandbox = new AwsSandbox();
        string folder = _sandbox.Folder;
        string[] command =
        [
            .. _sandbox.Host.Prefix, "env", .. _sandbox.Variables, Weed, "server", $"-dir={folder}",
            "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
            "-volume.max=100", "-volume.minFreeSpace=0", "-s3", "-s3.port.iceberg=0",
            $"-filer.saveToFilerLimit={MinVolumeBytes}",
            $"-s3.config={_sandbox.Write("identities.json", Identities)}",
            $"-s3.localSocket={folder}/s3.sock", $"-filer.localSocket={folder}/filer.sock",
            .. Services.Select(service => $"-{service}.port={GetPort(service)}"),
            .. Services.Select(service => $"-{service}.port.grpc={GetPort(service) + 1}"),
        ];
        _process = RunningProcess.Start(command[0], command[1..]);
        await _process.LineAsync("Start Seaweed S3 API Server", TestContext.Current.CancellationToken);

        // The bucket exists from its first object on.
        using var empty = new StringContent("");
        await PutAsync("empty", empty);
    }

    /// <summary>Creates or replaces an object. Pass a <see cref="StreamContent"/> for a large one.</summary>
    /// <remarks>
    /// The upload uses SeaweedFS's own file API, so it shares no signing code with the server. A large object has to
    /// wait until the store assigns volumes, which is 15 seconds after its start.
    /// </remarks>
    public async Task PutAsync(string key, HttpContent content)
    {
        using var client = new HttpClient(Sandbox.Host.CreateHttpHandler()) { Timeout = Timeout.InfiniteTimeSpan };
        if (content.Headers.ContentLength is not < MinVolumeBytes) await Wait.UntilAsync(() => HasVolumeAsync(client));
        string path = string.Join('/', key.Split('/').Select(Uri.EscapeDataString));
        var url = new Uri($"http://127.0.0.1:{GetPort("filer")}/buckets/{Bucket}/{path}");
        using HttpResponseMessage response = await client.PutAsync(url, content, TestContext.Current.CancellationToken);
        response.EnsureSuccessStatusCode();
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is null) return;
        await _process.DisposeAsync();
        foreach (string service in Services) File.Delete($"/tmp/seaweedfs-{service}-grpc-{GetPort(service) + 1}.sock");
        Sandbox.Dispose();
    }

    private async Task<bool> HasVolumeAsync(HttpClient client)
    {
        var url = new Uri($"http://127.0.0.1:{GetPort("master")}/dir/assign?collection={Bucket}");
        using HttpResponseMessage response = await client.GetAsync(url, TestContext.Current.CancellationToken);
        return response.IsSuccessStatusCode;
    }

    private int GetPort(string service) => _firstPort + (2 * Array.IndexOf(Services, service));
}
