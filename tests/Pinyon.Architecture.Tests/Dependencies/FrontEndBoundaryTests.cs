using Microsoft.CodeAnalysis;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Checks that front ends use the core only through its public types and its declared internal API.</summary>
public sealed class FrontEndBoundaryTests
{
    /// <summary>
    /// The API, the store's types in its signatures, and the utilities that know nothing about a cache (which
    /// <see cref="FolderDependencyTests"/> checks).
    /// </summary>
    private static readonly string[] Allowed =
    [
        "Pinyon.FrontEnds",
        "Pinyon.Store.EntryKey", "Pinyon.Store.StoreStatistics", "Pinyon.Store.ValuePatch", "Pinyon.Store.WriteStatus",
        "Pinyon.Primitives", "Pinyon.Scheduling",
    ];

    /// <summary>The folders and types that configure or construct a node, and so choose its parts.</summary>
    private static readonly string[] NodeConstruction =
    [
        "Pinyon.AspNetCore.Configuration", "Pinyon.AspNetCore.Discovery", "Pinyon.AspNetCore.PinyonOptions",
        "Pinyon.AspNetCore.Hosting.NodeFactory", "Pinyon.AspNetCore.Hosting.NodeSetup",
        "Pinyon.Server.Configuration", "Pinyon.Server.ServerHost", "Pinyon.Server.StartupErrors",
    ];

    [Theory]
    [InlineData("Pinyon.AspNetCore")]
    [InlineData("Pinyon.EntityFrameworkCore")]
    [InlineData("Pinyon.EntityFrameworkCore.PostgreSql")]
    [InlineData("Pinyon.FusionCache")]
    [InlineData("Pinyon.Resp")]
    [InlineData("Pinyon.Server")]
    public void A_front_end_uses_no_internal_type_of_the_core_outside_FrontEnds(string project) =>
        FindForbiddenUsages(project)
            .Where(usage => !NodeConstruction.Contains(usage.From) && !NodeConstruction.Contains($"{usage.User}"))
            .Select(usage => $"{usage.Location} uses {usage.Type}: go through NodeApi or GroupApi")
            .ShouldBeNone();

    [Theory]
    [InlineData("Pinyon.Peering", "Pinyon.Messages.PeerItem")]
    [InlineData("Pinyon.AspNetCore", "Pinyon.Membership.Gossip.GossipMembership")]
    public void The_check_detects_internal_types(string project, string type) =>
        FindForbiddenUsages(project).ShouldContain(usage => usage.Type == type);

    // Even the code that constructs a node has no reason to know the view of the cluster.
    [Theory]
    [InlineData("Pinyon.AspNetCore")]
    [InlineData("Pinyon.Server")]
    public void Constructing_a_node_needs_neither_the_cluster_view_nor_messages(string project) =>
        FindForbiddenUsages(project)
            .Where(usage => usage.IsOf("Pinyon.Cluster.*") || usage.IsOf("Pinyon.Messages"))
            .ShouldAllBe(usage => usage.Type == "Pinyon.Messages.IPeerTransport");

    [Fact]
    public void Every_file_of_the_core_has_the_namespace_of_its_folder() =>
        SourceTree.Current.Product
            .Where(file => $"{file.Folder}/".StartsWith("src/Pinyon/", StringComparison.Ordinal))
            .Where(file => TypeFolders.NamespaceOf(file) != TypeFolders.FolderOf(file))
            .Select(file => $"{file.Folder}/{file.Name}")
            .ShouldBeNone();

    private static IEnumerable<Usage> FindForbiddenUsages(string project)
    {
        HashSet<TypeName> internalTypes = [.. FindInternalTypes("Pinyon"), .. FindInternalTypes("Pinyon.Store")];
        return ProductUsages.All
            .Where(usage => Usage.IsWithin(usage.From, project))
            .Where(usage => internalTypes.Contains(usage.Used) && !Array.Exists(Allowed, usage.IsOf));
    }

    private static IEnumerable<TypeName> FindInternalTypes(string project) =>
        ProductCode.Projects[project].GetSymbolsWithName(_ => true, SymbolFilter.Type)
            .Where(type => type is { ContainingType: null, DeclaredAccessibility: not Accessibility.Public })
            .Select(type => new TypeName(type.ContainingNamespace.ToDisplayString(), type.Name));
}
