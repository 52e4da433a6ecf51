using Aspire.Hosting.ApplicationModel;

namespace Pinyon.Aspire;

/// <summary>
/// The Aspire resource for a cluster of <c>pinyon-server</c> processes. The resource itself runs the first server,
/// which the other servers use as their seed.
/// </summary>
public sealed class PinyonResource : ExecutableResource
{
    internal PinyonResource(string name, string program, string directory)
        : base(name, program, directory)
    {
    }

    /// <summary>All server processes of the cluster, starting with this resource.</summary>
    internal List<IResourceBuilder<ExecutableResource>> Servers { get; } = [];
}
