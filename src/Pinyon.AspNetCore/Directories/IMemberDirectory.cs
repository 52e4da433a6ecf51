using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Pinyon.Membership;

namespace Pinyon.AspNetCore.Directories;

/// <summary>The settings of a source of members that another package brings.</summary>
internal interface IMemberDirectory
{
    /// <summary>Where the directory is; empty: it is not used.</summary>
    IReadOnlyList<HostPort> Addresses { get; }

    /// <summary>Reads its section of the configuration.</summary>
    void Read(IConfiguration section);

    /// <summary>Says what is wrong with the settings, one sentence each.</summary>
    IEnumerable<string> FindFaults(string cluster);

    /// <summary>Makes the source.</summary>
    IJoinedMembership Open(Member self, string cluster, IMemberProbe probe, ILoggerFactory loggers, TimeProvider time);
}
