using System.Net;
using Pinyon.Server.Configuration.Values;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Server.Configuration;

/// <summary>The names, ports and command lines of the nodes of <c>--local-cluster</c>, indexed from 0.</summary>
internal sealed class LocalClusterPlan
{
    private const int MaxNodes = 64;

    private static readonly string[] PortFlags =
        ["--port", "--http", "--resp", "--peer-listen", "--resp-cluster", "--grpc", "--api-port"];

    private static readonly string[] SingleNodeFlags =
        ["--name", "--advertise", "--resp-cluster-advertise", "--interactive", "--check", CommandLine.Health];

    private readonly Dictionary<string, int> _firstPorts =
        new(StringComparer.Ordinal) { ["--http"] = 9527, ["--resp"] = 9727, ["--peer-listen"] = 7946 };

    private readonly List<string> _sharedArguments = [];
    private readonly bool _needsSeed;

    /// <summary>Reads the plan. The nodes themselves validate the values of the flags that they share.</summary>
    public LocalClusterPlan(ILookup<string, string?> flags, ConfigurationInput input, List<string> errors)
    {
        var settings = new SettingSources(flags, input, errors);
        Count = ReadNumber(CommandLine.LocalCluster, "the number of nodes", MaxNodes);
        UsesTls = settings.IsGiven("--http-cert");
        _needsSeed = !settings.IsGiven("--join", "--dns", "--etcd", "--static", "--members-file");
        NeedsSecret = _needsSeed && settings.HasTokensWithoutPeerSecurity;
        errors.AddRange(SingleNodeFlags.Where(flags.Contains)
            .Select(flag => $"{flag} applies to a single node; omit it or {CommandLine.LocalCluster}."));
        foreach (string flag in PortFlags.Where(flags.Contains))
        {
            string listener = flag is "--port" ? "--http" : flag;
            _firstPorts[listener] = ReadNumber(flag, "the port of the first node", ushort.MaxValue - Count + 1);
        }

        // Without this check, a cluster that already runs on these ports would answer the readiness probes.
        if (input.Probe(new BindAddress(IPAddress.Loopback, _firstPorts["--http"])) is { } error)
        {
            errors.Add($"--http {error}.");
        }

        _sharedArguments.AddRange(flags
            .Where(flag => flag.Key != CommandLine.LocalCluster && !PortFlags.Contains(flag.Key))
            .Select(flag => $"{flag.Key}={flag.First()}"));
        AddDefault("--demo", "on");
        AddDefault("--memory", "256MB");
        AddDefault("--log-level", "warning");
        AddDefault("--min-members", $"{Count / 2 + 1}");

        // Beside the Python cache's --address, --replicas has another meaning.
        if (Count > 1 && !settings.IsGiven("--address")) AddDefault("--replicas", "1");

        void AddDefault(string flag, string value)
        {
            if (!settings.IsGiven(flag)) _sharedArguments.Add($"{flag}={value}");
        }

        int ReadNumber(string flag, string meaning, int max)
        {
            var number = InRange(string.Join(' ', flags[flag]), WholeNumber, "1", $"{max}");
            if (number.IsValid) return number.Value;
            errors.Add($"{flag} takes {meaning}, from 1 to {max}.");
            return 1;
        }
    }

    public int Count { get; }

    /// <summary>Whether the client ports need TLS.</summary>
    public bool UsesTls { get; }

    /// <summary>Whether the nodes need a generated secret, because their peer ports would bypass the tokens.</summary>
    public bool NeedsSecret { get; }

    public int FirstRespPort => _firstPorts["--resp"];

    public int FirstPeerPort => _firstPorts["--peer-listen"];

    public static string GetName(int node) => $"node{node + 1}";

    /// <summary>Returns the URL of a node's HTTP port, without a trailing slash.</summary>
    public string GetHttpAddress(int node) =>
        $"{(UsesTls ? "https" : "http")}://127.0.0.1:{_firstPorts["--http"] + node}";

    /// <summary>Returns the arguments of a node that joins through the node <paramref name="seed"/>.</summary>
    public IReadOnlyList<string> GetArguments(int node, int seed)
    {
        List<string> arguments = [$"--name={GetName(node)}"];
        arguments.AddRange(_firstPorts.Select(port => $"{port.Key}={port.Value + node}"));
        if (_needsSeed) arguments.Add($"--join=127.0.0.1:{FirstPeerPort + seed}");
        return [.. arguments, .. _sharedArguments];
    }
}
