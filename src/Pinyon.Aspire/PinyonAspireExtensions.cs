using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;

namespace Pinyon.Aspire;

/// <summary>Extension methods that add Pinyon clusters to an Aspire AppHost for local development.</summary>
/// <remarks>
/// The clusters run on the loopback interface. They are omitted when the AppHost is published, because a deployment
/// needs its own member discovery and peer secret.
/// </remarks>
public static class PinyonAspireExtensions
{
    private const string PeerEndpointName = "peer";

    /// <summary>
    /// Configures the replicas of a project to form one local Pinyon cluster, regardless of the project's hosting
    /// environment.
    /// </summary>
    /// <param name="project">
    /// A project that calls <c>AddPinyon()</c> and does not configure its own member discovery.
    /// </param>
    /// <param name="cluster">
    /// The cluster name, or null for the project's name. Projects with the same cluster name join one cluster.
    /// </param>
    /// <example>
    /// <code>
    /// builder.AddProject&lt;Projects.Shop&gt;("shop").WithReplicas(3).WithPinyon();
    /// </code>
    /// </example>
    public static IResourceBuilder<T> WithPinyon<T>(this IResourceBuilder<T> project, string? cluster = null)
        where T : IResourceWithEnvironment
    {
        ArgumentNullException.ThrowIfNull(project);
        if (project.ApplicationBuilder.ExecutionContext.IsPublishMode) return project;
        string name = GetClusterName(project.ApplicationBuilder, cluster ?? project.Resource.Name);
        return project.WithEnvironment("Pinyon__JoinLocal", "true").WithEnvironment("Pinyon__ClusterName", name);
    }

    /// <summary>
    /// Configures a project to wait until the Pinyon servers are healthy and then use them as a client.
    /// Publishing omits the servers and this reference, so set <c>Pinyon:Servers</c> in a deployment.
    /// </summary>
    /// <param name="project">
    /// A project that calls <c>AddPinyon()</c> and does not configure its own member discovery.
    /// </param>
    /// <param name="servers">The cluster of servers that <see cref="AddPinyon"/> returned.</param>
    public static IResourceBuilder<T> WithReference<T>(
        this IResourceBuilder<T> project, IResourceBuilder<PinyonResource> servers)
        where T : IResourceWithEnvironment, IResourceWithWaitSupport
    {
        ArgumentNullException.ThrowIfNull(project);
        ArgumentNullException.ThrowIfNull(servers);
        if (project.ApplicationBuilder.ExecutionContext.IsPublishMode) return project;
        foreach ((int index, IResourceBuilder<ExecutableResource> server) in servers.Resource.Servers.Index())
        {
            project.WaitFor(server).WithEnvironment($"Pinyon__Servers__{index}", GetSeedAddress(server));
        }

        return project
            .WithEnvironment("Pinyon__ClusterName", GetClusterName(project.ApplicationBuilder, servers.Resource.Name));
    }

    /// <summary>Adds a cluster of <c>pinyon-server</c> processes to the AppHost.</summary>
    /// <param name="builder">The AppHost's builder.</param>
    /// <param name="name">
    /// The resource name of the first server. The other servers are named <c>NAME-2</c>, <c>NAME-3</c> and so on.
    /// </param>
    /// <param name="groups">
    /// The cache groups that the servers host, in the syntax of the <c>--groups</c> flag. The servers also store the
    /// groups that their clients declare.
    /// </param>
    /// <param name="servers">The number of server processes. A server starts serving once a majority runs.</param>
    /// <param name="program">
    /// The path of the server executable, or null to find <c>pinyon-server</c> on the PATH.
    /// </param>
    public static IResourceBuilder<PinyonResource> AddPinyon(
        this IDistributedApplicationBuilder builder,
        [ResourceName] string name,
        string? groups = null,
        int servers = 1,
        string? program = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(servers);
        var resource = new PinyonResource(name, program ?? "pinyon-server", builder.AppHostDirectory);
        IResourceBuilder<PinyonResource> first = builder.AddResource(resource);
        AddServer(resource, first, groups);
        for (int number = 2; number <= servers; number++)
        {
            var next = builder.AddExecutable($"{name}-{number}", resource.Command, resource.WorkingDirectory);
            next.WithParentRelationship(first)
                .WaitForStart(first)
                .WithEnvironment("PINYON__SEEDS", GetSeedAddress(first));
            AddServer(resource, next, groups);
        }

        string majority = ((servers / 2) + 1).ToString(CultureInfo.InvariantCulture);
        foreach (IResourceBuilder<ExecutableResource> server in resource.Servers)
        {
            server.WithEnvironment("PINYON__MIN_MEMBERS", majority);
        }

        return first;
    }

    /// <summary>Makes every server of a cluster serve the gRPC API, on an endpoint named <c>grpc</c>.</summary>
    /// <param name="servers">The cluster of servers that <see cref="AddPinyon"/> returned.</param>
    public static IResourceBuilder<PinyonResource> WithGrpcEndpoint(this IResourceBuilder<PinyonResource> servers)
    {
        ArgumentNullException.ThrowIfNull(servers);
        foreach (IResourceBuilder<ExecutableResource> server in servers.Resource.Servers)
        {
            server.WithHttpEndpoint(name: "grpc", env: "PINYON__GRPC");
        }

        return servers;
    }

    private static void AddServer(PinyonResource cluster, IResourceBuilder<ExecutableResource> server, string? groups)
    {
        cluster.Servers.Add(server
            .WithArgs(
                "--name", server.Resource.Name, "--cluster", GetClusterName(server.ApplicationBuilder, cluster.Name))
            .WithArgs(groups is null ? [] : new[] { "--groups", groups })
            .WithHttpEndpoint(env: "PINYON__HTTP")
            .WithEndpoint(name: PeerEndpointName, env: "PINYON__PEER_ENDPOINT")
            .WithHttpHealthCheck("/healthz/ready")
            .ExcludeFromManifest());
    }

    // Returns the address that other members contact to join the cluster through the given server. The address is that
    // of Aspire's proxy for the server. After joining, members connect directly, because each advertises its real port.
    private static ReferenceExpression GetSeedAddress(IResourceBuilder<ExecutableResource> server) =>
        ReferenceExpression.Create($"127.0.0.1:{server.GetEndpoint(PeerEndpointName).Property(EndpointProperty.Port)}");

    /// <summary>
    /// Returns a cluster name that is unique to this AppHost on the machine: <paramref name="name"/> followed by a hash
    /// of the AppHost's directory.
    /// </summary>
    private static string GetClusterName(IDistributedApplicationBuilder builder, string name) =>
        $"{name}-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(builder.AppHostDirectory)), 0, 4)}";
}
