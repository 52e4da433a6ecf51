using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;

namespace Pinyon.Architecture.Tests.Dependencies;

/// <summary>Checks that front ends know cache operations, but neither the peer protocol nor the cluster.</summary>
/// <remarks>
/// An assembly's type references include the types that its source never names, such as the type of a <c>var</c> or a
/// type in the signature of a called method.
/// </remarks>
public sealed class FrontEndBoundaryTests
{
    [Theory]
    [InlineData("Pinyon.AspNetCore")]
    [InlineData("Pinyon.FusionCache")]
    [InlineData("Pinyon.Resp")]
    [InlineData("Pinyon.Server")]
    public void Front_ends_use_no_type_from_the_Messages_or_Cluster_namespace(string project) =>
        FindForbiddenTypes(project)
            .Select(type => $"{project} uses {type}: move that code behind CacheGroup or PinyonNode")
            .ShouldBeNone();

    [Fact]
    public void The_boundary_check_detects_message_types_in_the_peer_transport() =>
        FindForbiddenTypes("Pinyon.Peering").ShouldContain("Pinyon.Messages.PeerItem");

    private static string[] FindForbiddenTypes(string project)
    {
        string assembly = SourceTree.Current.Projects.Single(each => each.Name == project).Assembly;
        using PEReader image = new(File.OpenRead(Path.Combine(AppContext.BaseDirectory, assembly + ".dll")));
        MetadataReader metadata = image.GetMetadataReader();
        return [.. metadata.TypeReferences.Select(handle => $"{TypeNames.Of(metadata, handle)}").Where(IsForbidden)];
    }

    private static bool IsForbidden(string type) =>
        type.StartsWith("Pinyon.Messages.", StringComparison.Ordinal)
        || type.StartsWith("Pinyon.Cluster.", StringComparison.Ordinal);
}
