using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Pinyon.Peering;
using Pinyon.Text;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Judges the options of every node when the host starts: all faults in one exception.</summary>
/// <remarks>The standalone server asks the same rules, with the names of its flags.</remarks>
internal sealed class PinyonOptionsValidator : IValidateOptions<PinyonOptions>
{
    private const string Open = "where non-members could read and write all entries";

    public ValidateOptionsResult Validate(string? name, PinyonOptions options)
    {
        string prefix = string.IsNullOrEmpty(name) ? "" : $"Node '{name}': ";
        string[] faults = [.. FaultsOf(options).Distinct().Select(fault => prefix + fault)];
        return faults.Length > 0 ? ValidateOptionsResult.Fail(faults) : ValidateOptionsResult.Success;
    }

    /// <summary>Says everything that is wrong, one sentence each, beginning with the option's name.</summary>
    public static IReadOnlyList<string> FaultsOf(PinyonOptions options) =>
    [
        .. options.SectionFaults,
        .. options.ToNodeOptions(membership: null!, transport: null!).Validate(options.Words),
        .. OfMembers(options),
        .. OfSources(options),
        .. options.Etcd?.Validate(options.ClusterName) ?? [],
        .. OfAddress(options),
        .. OfIdentity(options),
        .. OfPort(options),
        .. OfMemory(options),
        .. OfHandoff(options),
        .. options.HybridCaches.SelectMany(each => each.Value.Validate().Select(why => $"Group '{each.Key}': {why}")),
    ];

    private static IEnumerable<string> OfMembers(PinyonOptions options)
    {
        string list = options.Words.FormatNodeOption(nameof(options.Members));
        Member[] members = [.. options.Members.Where(member => member is not null)];
        if (members.Length < options.Members.Count) yield return $"{list} has a null in it.";

        if (members.Length > 0 && options.Membership is null && IsNamed(options) && OwnOf(options) is null)
        {
            yield return $"{list} has no entry for this node: {options.Words.FormatNodeOption(nameof(options.Name))} is "
                + $"'{options.Name}', and the list names "
                + $"{string.Join(", ", members.Select(member => $"'{member.Name}'"))}.";
        }

        foreach (string fault in MemberAddresses.FaultsOf(members)) yield return $"{list} {fault}.";

        if (options.Weight is < 0 or > Member.MaxWeight)
        {
            yield return $"{nameof(options.Weight)} must be 0 to {Member.MaxWeight}, and is {options.Weight}.";
        }
        else if (options.Weight != 1 && options is not ({ FindsMembers: true, Dns: null } or { JoinLocal: true }))
        {
            yield return $"{nameof(options.Weight)} must be 1 unless members find each other by gossip or etcd: the "
                + "others would not learn it.";
        }
    }

    private static IEnumerable<string> OfSources(PinyonOptions options)
    {
        (string Name, bool IsGiven)[] sources =
        [
            (nameof(options.Members), options.Members.Count > 0),
            (nameof(options.Membership), options.Membership is not null),
            (nameof(options.Seeds), options.Seeds.Count > 0),
            (nameof(options.Dns), options.Dns is not null),
            (nameof(options.Etcd), options.UsesEtcd),
            (nameof(options.JoinLocal), options.JoinLocal is true),
        ];
        string[] given = [.. sources.Where(source => source.IsGiven).Select(source => options.Words.FormatNodeOption(source.Name))];
        if (given.Length > 1) yield return $"{string.Join(" and ", given)} each say who the members are; give one.";
        if (options.JoinLocal is true && (options.PeerEndpoint is not null || options.AdvertisedEndpoint is not null))
        {
            yield return $"{nameof(options.JoinLocal)} takes a free port of loopback; leave out "
                + $"{nameof(options.PeerEndpoint)} and {nameof(options.AdvertisedEndpoint)}.";
        }
    }

    private static IEnumerable<string> OfAddress(PinyonOptions options)
    {
        if (!options.FindsMembers) yield break;
        HostPort own = OwnAddress.Of(options);
        if (MemberAddresses.FaultOf(own, options.Contacts) is not { } fault) yield break;
        string advertise = options.Words.FormatNodeOption(nameof(options.AdvertisedEndpoint));
        yield return options.AdvertisedEndpoint is not null ? $"{advertise} is {own}, {fault}."
            : options.PeerEndpoint is not null
                ? $"{options.Words.FormatNodeOption(nameof(options.PeerEndpoint))} is {own}, {fault} with {advertise}."
            : $"{advertise} must say at which HOST:PORT the members reach this node: the machine has several IPv4 "
                + "addresses, or none.";
    }

    private static IEnumerable<string> OfIdentity(PinyonOptions options)
    {
        OptionFormatter words = options.Words;
        string secret = words.FormatNodeOption(nameof(options.PeerSecretFile));
        string certificate = words.FormatNodeOption(nameof(options.PeerCertificate));
        PeerCertificateFiles files = options.PeerCertificate ?? new("-", "-", "-");
        (string Name, string Path)[] parts =
        [
            (nameof(files.Certificate), files.Certificate),
            (nameof(files.Key), files.Key),
            (nameof(files.CaCertificate), files.CaCertificate),
        ];
        ILookup<bool, string> given = parts.ToLookup(
            part => !string.IsNullOrEmpty(part.Path),
            part => words.FormatNodeOption($"{nameof(options.PeerCertificate)}.{part.Name}"));

        if (given[false].Any())
        {
            yield return $"{given[true].FirstOrDefault(certificate)} needs {string.Join(" and ", given[false])} too.";
        }
        else if (options.PeerSecretFile is not null && options.PeerCertificate is not null)
        {
            yield return $"{secret} and {certificate} both say how members know each other; give one.";
        }
        else if (IsNamed(options) && FaultOfFiles(options) is { } fault)
        {
            yield return $"{(options.PeerSecretFile is null ? certificate : secret)} cannot be used: {fault}.";
        }
    }

    private static string? FaultOfFiles(PinyonOptions options)
    {
        try
        {
            options.CreateIdentity(NullLoggerFactory.Instance, TimeProvider.System)?.Dispose();
            return null;
        }
        catch (Exception fault) when (fault is InvalidDataException or ArgumentException)
        {
            return fault.Message.TrimEnd('.');
        }
    }

    private static IEnumerable<string> OfPort(PinyonOptions options)
    {
        if (options.PeerSecretFile is not null || options.PeerCertificate is not null || options.InsecurePeers)
        {
            yield break;
        }

        OptionFormatter words = options.Words;
        string way = $"give all members {words.FormatNodeOption(nameof(options.PeerSecretFile))}, or allow it with "
            + $"{words.FormatNodeOption(nameof(options.InsecurePeers))}";
        if (options.PeerEndpoint is { } endpoint)
        {
            if (IPAddress.IsLoopback(endpoint.Address)) yield break;
            yield return $"{words.FormatNodeOption(nameof(options.PeerEndpoint))} is {endpoint}, {Open}; {way}.";
        }
        else if (options.HasPeers && OwnOf(options) is { } own && !MemberAddresses.IsLoopback(own.Address))
        {
            yield return $"{words.FormatNodeOption(nameof(options.Members))} puts this node at {own.Address}, {Open}; {way}.";
        }
        else if (options.FindsMembers
            && !options.Contacts.Append(OwnAddress.Of(options)).All(MemberAddresses.IsLoopback))
        {
            yield return $"Members on other machines need a port of this node, {Open}; {way}.";
        }
    }

    private static IEnumerable<string> OfMemory(PinyonOptions options)
    {
        OptionFormatter words = options.Words;
        (string memory, string inFlight) =
            (words.FormatNodeOption(nameof(options.MemoryBytes)), words.FormatNodeOption(nameof(options.MaxInFlightBytes)));
        long longest = new PeeringOptions().MaxMessageBytes;
        if (options.MaxInFlightBytes < longest)
        {
            yield return $"{inFlight} must be at least {words.FormatMinSize(longest)}, the longest message, and is "
                + $"{words.FormatSize(options.MaxInFlightBytes)}.";
        }

        long available = options.AvailableMemory ?? MemoryFit.Available;
        string left = $"the {words.FormatSize(available)} that this machine or container has left";
        if (options.MemoryBytes > available)
        {
            yield return $"{memory} is {words.FormatSize(options.MemoryBytes)}, more than {left}.";
        }
        else if (!MemoryFit.Takes(options.MemoryBytes, options.MaxInFlightBytes, available))
        {
            yield return $"{inFlight} is {words.FormatSize(options.MaxInFlightBytes)}, which with {memory} of "
                + $"{words.FormatSize(options.MemoryBytes)} is more than {left}.";
        }
    }

    private static IEnumerable<string> OfHandoff(PinyonOptions options)
    {
        if (options.MigrationTimeout >= TimeSpan.Zero && options.MigrationTimeout <= TimeSpan.FromDays(1)) yield break;
        yield return $"{nameof(options.MigrationTimeout)} must be zero to a day, and is "
            + $"{options.Words.FormatDuration(options.MigrationTimeout)}.";
    }

    private static bool IsNamed(PinyonOptions options) => Member.IsValidName(options.Name ?? "");

    private static Member? OwnOf(PinyonOptions options) =>
        options.Members.FirstOrDefault(member => member?.Name == options.Name);
}
