using System.Security.Cryptography;
using System.Text;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;

namespace Pinyon.Aspire;

/// <summary>Describes clusters in an AppHost.</summary>
/// <remarks>They run on loopback. Publishing leaves them out: a deployment needs its own members and secret.</remarks>
public static class PinyonAspire
{
    private const string Peer = "peer";

    /// <summary>Makes the replicas of a project one cluster, whatever its environment is.</summary>
    /// <param name="project">A project that calls <c>AddPinyon()</c> and names no members itself.</param>
    /// <param name="cluster">Projects with the same name here share a cluster, and need the same groups.</param>
    public static IResourceBuilder<T> WithPinyon<T>(this IResourceBuilder<T> project, string? cluster = null)
        where T : IResourceWithEnvironment
    {
        ArgumentNullException.ThrowIfNull(project);
        if (project.ApplicationBuilder.ExecutionContext.IsPublishMode) return project;
        string name = ClusterOf(project.ApplicationBuilder, cluster ?? project.Resource.Name);
        return project.WithEnvironment("Pinyon__JoinLocal", "true").WithEnvironment("Pinyon__ClusterName", name);
    }

    /// <summary>Has a project join servers as a member that owns nothing, once they are healthy.</summary>
    /// <param name="project">A project that calls <c>AddPinyon()</c> and names no members itself.</param>
    /// <param name="servers">What <see cref="AddPinyon"/> returned.</param>
    public static IResourceBuilder<T> WithPinyon<T>(
        this IResourceBuilder<T> project, IResourceBuilder<PinyonResource> servers)
        where T : IResourceWithEnvironment, IResourceWithWaitSupport
    {
        ArgumentNullException.ThrowIfNull(project);
        ArgumentNullException.ThrowIfNull(servers);
        if (project.ApplicationBuilder.ExecutionContext.IsPublishMode) return project;
        foreach ((int place, IResourceBuilder<ExecutableResource> server) in servers.Resource.Servers.Index())
        {
            project.WaitFor(server).WithEnvironment($"Pinyon__Seeds__{place}", SeedOf(server));
        }

        return project
            .WithEnvironment("Pinyon__Weight", "0")
            .WithEnvironment("Pinyon__ClusterName", ClusterOf(project.ApplicationBuilder, servers.Resource.Name));
    }

    /// <summary>Adds a cluster of <c>pinyon-server</c> processes.</summary>
    /// <param name="builder">The AppHost.</param>
    /// <param name="name">The name of the first server; the others are <c>NAME-2</c> and so on.</param>
    /// <param name="groups">The groups of its projects, as the flag <c>--groups</c> takes them.</param>
    /// <param name="servers">How many servers there are.</param>
    /// <param name="program">The path of the executable; null: <c>pinyon-server</c> on the PATH.</param>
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
            next.WithParentRelationship(first).WaitFor(first).WithEnvironment("PINYON__JOIN", SeedOf(first));
            AddServer(resource, next, groups);
        }

        return first;
    }

    private static void AddServer(PinyonResource cluster, IResourceBuilder<ExecutableResource> server, string? groups)
    {
        cluster.Servers.Add(server
            .WithArgs("--name", server.Resource.Name, "--cluster", ClusterOf(server.ApplicationBuilder, cluster.Name))
            .WithArgs(groups is null ? [] : new[] { "--groups", groups })
            .WithHttpEndpoint(env: "PINYON__HTTP")
            .WithEndpoint(name: Peer, env: "PINYON__PEER_LISTEN")
            .WithHttpHealthCheck("/healthz")
            .ExcludeFromManifest());
    }

    // Only the first contact passes Aspire's proxy: members advertise the ports at which they listen.
    private static ReferenceExpression SeedOf(IResourceBuilder<ExecutableResource> server) =>
        ReferenceExpression.Create($"127.0.0.1:{server.GetEndpoint(Peer).Property(EndpointProperty.Port)}");

    /// <summary>A name that no other AppHost on this machine uses.</summary>
    private static string ClusterOf(IDistributedApplicationBuilder builder, string name) =>
        $"{name}-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(builder.AppHostDirectory)), 0, 4)}";
}
