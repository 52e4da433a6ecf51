using Aspire.Hosting.ApplicationModel;

namespace Pinyon.Aspire;

/// <summary>The first <c>pinyon-server</c> of a cluster, through which other servers and projects join it.</summary>
public sealed class PinyonResource : ExecutableResource
{
    internal PinyonResource(string name, string program, string directory)
        : base(name, program, directory)
    {
    }

    /// <summary>All servers of the cluster, this one first.</summary>
    internal List<IResourceBuilder<ExecutableResource>> Servers { get; } = [];
}
