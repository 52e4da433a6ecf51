using Pinyon.AspNetCore.Configuration;

namespace Pinyon;

/// <summary>
/// Extension methods for <see cref="PinyonBuilder"/> that choose how a node discovers the other members of its cluster.
/// </summary>
/// <remarks>Invalid addresses are reported together with all other validation errors when the host starts.</remarks>
public static class PinyonBuilderMembershipExtensions
{
    /// <summary>
    /// Configures a fixed member list. The list must include this node, and must be the same on every node.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="members">
    /// All members of the cluster, each in the form <c>NAME=HOST:PORT</c> or <c>NAME=HOST:PORT@ZONE</c>.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder UseStatic(this PinyonBuilder builder, params IEnumerable<string> members) =>
        ConfigureAddresses(builder, nameof(UseStatic), members, AddMember);

    /// <summary>
    /// Discovers members by resolving a DNS name, such as that of a Kubernetes headless service. Each IP address of the
    /// name is one member.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="name">The DNS name and the peer port that all members use, in the form <c>HOST:PORT</c>.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder UseDns(this PinyonBuilder builder, string name) =>
        ConfigureAddresses(builder, nameof(UseDns), [name], static (options, text) =>
            MemberAddresses.Read(text, address => options.Dns = address));

    /// <summary>Discovers members through the gossip protocol, starting from a list of seed nodes.</summary>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="seeds">
    /// The peer addresses of the seed nodes, each in the form <c>HOST:PORT</c>. One reachable seed is enough. The list
    /// may include this node.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static PinyonBuilder UseGossip(this PinyonBuilder builder, params IEnumerable<string> seeds) =>
        ConfigureAddresses(builder, nameof(UseGossip), seeds, AddSeed);

    private static PinyonBuilder ConfigureAddresses(
        PinyonBuilder builder, string method, IEnumerable<string> addresses, Func<PinyonOptions, string, string?> add)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(addresses);
        string[] texts = [.. addresses];
        return builder.Configure(options =>
        {
            if (texts.Length == 0) options.ConfigurationErrors.Add($"{method} needs at least one address.");
            foreach (string text in texts)
            {
                if (add(options, text ?? "") is { } error) options.ConfigurationErrors.Add($"{method}: {error}.");
            }
        });
    }

    private static string? AddSeed(PinyonOptions options, string text) => MemberAddresses.Read(text, options.Seeds.Add);

    private static string? AddMember(PinyonOptions options, string text) =>
        text.Split('=') is [var name, var address] && Member.IsValidName(name)
            ? MemberAddresses.ReadMember(name, address, options.Members.Add)
            : $"'{SecretRedactor.RedactMember(text)}' is not a member of the form NAME=HOST:PORT";
}
