using Pinyon.AspNetCore.Configuration;

namespace Pinyon;

/// <summary>Says in one line where the members come from.</summary>
/// <remarks>An address that cannot be read is reported with all other faults when the host starts.</remarks>
public static class PinyonMembers
{
    /// <summary>Lists all members, this node among them; the list is the same everywhere.</summary>
    /// <param name="builder">The node.</param>
    /// <param name="members">Each as <c>NAME=HOST:PORT</c>.</param>
    public static PinyonBuilder UseStatic(this PinyonBuilder builder, params IEnumerable<string> members) =>
        Use(builder, nameof(UseStatic), members, AddMember);

    /// <summary>Takes the members from the addresses of a DNS name, such as a headless service of Kubernetes.</summary>
    /// <param name="builder">The node.</param>
    /// <param name="name"><c>HOST:PORT</c>, with the port at which all members listen for each other.</param>
    public static PinyonBuilder UseDns(this PinyonBuilder builder, string name) =>
        Use(builder, nameof(UseDns), [name], static (options, text) =>
            MemberAddresses.Read(text, address => options.Dns = address));

    /// <summary>Finds the members by gossip.</summary>
    /// <param name="builder">The node.</param>
    /// <param name="seeds">Each as <c>HOST:PORT</c>. One that lives is enough, and this node may be among them.</param>
    public static PinyonBuilder UseGossip(this PinyonBuilder builder, params IEnumerable<string> seeds) =>
        Use(builder, nameof(UseGossip), seeds, AddSeed);

    /// <summary>
    /// Joins a cluster as a member that owns no keys. It keeps copies under leases, and no entry moves when it starts
    /// or ends. The cluster's members must gossip, and have the groups of this application.
    /// </summary>
    /// <param name="builder">The node.</param>
    /// <param name="seeds">Members of the cluster, each as <c>HOST:PORT</c>. One that lives is enough.</param>
    public static PinyonBuilder UseCluster(this PinyonBuilder builder, params IEnumerable<string> seeds) =>
        Use(builder, nameof(UseCluster), seeds, AddSeed).Configure(static options => options.Weight = 0);

    private static PinyonBuilder Use(
        PinyonBuilder builder, string method, IEnumerable<string> addresses, Func<PinyonOptions, string, string?> add)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(addresses);
        string[] texts = [.. addresses];
        return builder.Configure(options =>
        {
            if (texts.Length == 0) options.SectionFaults.Add($"{method} needs at least one address.");
            foreach (string text in texts)
            {
                if (add(options, text ?? "") is { } fault) options.SectionFaults.Add($"{method}: {fault}.");
            }
        });
    }

    private static string? AddSeed(PinyonOptions options, string text) => MemberAddresses.Read(text, options.Seeds.Add);

    private static string? AddMember(PinyonOptions options, string text) =>
        text.Split('=') is [var name, var address] && Member.IsName(name)
            ? MemberAddresses.Read(address, _ => options.Members.Add(new Member(name, address)))
            : $"'{text}' is not a member of the form NAME=HOST:PORT";
}
