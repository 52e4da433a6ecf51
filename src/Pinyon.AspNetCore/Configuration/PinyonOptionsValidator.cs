using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Pinyon.Configuration;
using Pinyon.Peering;
using static Pinyon.Primitives.Quantity;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Validates <see cref="PinyonOptions"/>, for applications and for the standalone server.</summary>
internal sealed class PinyonOptionsValidator : IValidateOptions<PinyonOptions>
{
    private const string Name = nameof(PinyonOptions.Name);
    private const string Members = nameof(PinyonOptions.Members);
    private const string Seeds = nameof(PinyonOptions.Seeds);
    private const string Dns = nameof(PinyonOptions.Dns);
    private const string Etcd = nameof(PinyonOptions.Etcd);
    private const string Peer = nameof(PinyonOptions.PeerEndpoint);
    private const string Advertised = nameof(PinyonOptions.AdvertisedEndpoint);
    private const string Secret = nameof(PinyonOptions.PeerSecretFile);
    private const string SecretText = nameof(PinyonOptions.PeerSecret);
    private const string Certificate = nameof(PinyonOptions.PeerCertificate);
    private const string Insecure = nameof(PinyonOptions.InsecurePeers);
    private const string Memory = nameof(PinyonOptions.MemoryBytes);
    private const string InFlight = nameof(PinyonOptions.MaxInFlightBytes);
    private const string Groups = nameof(PinyonOptions.Groups);

    /// <summary>
    /// The validation rules, each with the options that it depends on. A rule is skipped if one of those options could
    /// not be parsed, because the rule would only report a consequence of that error.
    /// </summary>
    private static readonly (Func<PinyonOptions, IEnumerable<string>> Validate, string[] Inputs)[] Rules =
    [
        (ValidateNode, []),
        (ValidateMemberList, [Members]),
        (ValidateOwnEntry, [Members, Name]),
        (ValidateMembershipProvider, []),
        (ValidateZone, [Members, Name]),
        (ValidateEtcd, [Etcd]),
        (ValidateAutomaticPort, [Peer]),
        (ValidateMinMembers, [Members]),
        (ValidateOwnAddress, [Members, Peer, Advertised]),
        (ValidateAdvertisedEndpointIsUsed, [Members, Seeds, Dns, Etcd, Peer]),
        (ValidateIdentity, [Name, Secret, Certificate]),
        (ValidateReplicaCounts, [Groups, Members, Seeds]),
        (ValidatePeerPortIsProtected, [Peer, Secret, SecretText, Certificate, Insecure]),
        (ValidateMemory, [Memory]),
    ];

    /// <summary>The <see cref="Rules"/> for a client, which ignores the settings for membership.</summary>
    private static readonly (Func<PinyonOptions, IEnumerable<string>> Validate, string[] Inputs)[] ClientRules =
    [
        (ValidateNode, []),
        (ValidateServers, []),
        (ValidateReplicaCounts, [Groups]),
        (ValidateIdentity, [Name, Secret, Certificate]),
        (ValidateMemory, [Memory]),
    ];

    public ValidateOptionsResult Validate(string? name, PinyonOptions options)
    {
        string prefix = string.IsNullOrEmpty(name) ? "" : $"Node '{name}': ";
        string[] errors = [.. FindErrors(options).Select(error => prefix + error)];
        return errors.Length > 0 ? ValidateOptionsResult.Fail(errors) : ValidateOptionsResult.Success;
    }

    /// <summary>
    /// Returns the messages of all errors in <paramref name="options"/>, from both configuration binding and
    /// validation.
    /// </summary>
    public static IReadOnlyList<string> FindErrors(PinyonOptions options)
    {
        IEnumerable<string> errors = (ClusterPlan.Of(options).Kind is ClusterKind.Client ? ClientRules : Rules)
            .Where(rule => !rule.Inputs.Any(options.HasConfigurationError))
            .SelectMany(rule => rule.Validate(options));
        return [.. options.ConfigurationErrors.Union(errors)];
    }

    private static IEnumerable<string> ValidateNode(PinyonOptions options)
    {
        List<OptionError> errors = options.ToNodeOptions(membership: null!, transport: null!).FindErrors();
        if (!Member.IsValidName(options.ClusterName ?? ""))
        {
            errors.Add(new(nameof(options.ClusterName), $"must have 1 to {Member.MaxNameLength} characters"));
        }

        return
        [
            .. errors.Select(error => $"{options.Describe(error.Option, error.Group)} {error.Message}."),
            .. options.HybridCaches.SelectMany(
                cache => cache.Value.Validate().Select(error => $"Group '{cache.Key}': {error}")),
        ];
    }

    private static IEnumerable<string> ValidateServers(PinyonOptions options) =>
        ValueParsers.ListOf(options.Servers!, ValueParsers.Address).Errors
            .Select(error => $"{options.Describe(nameof(options.Servers))} {error}; use a server's peer port.");

    private static IEnumerable<string> ValidateMemberList(PinyonOptions options)
    {
        Member[] members = [.. options.Members.OfType<Member>()];
        if (members.Length < options.Members.Count) yield return $"{options.Describe(Members)} must not contain null.";
        foreach (string conflict in MemberAddresses.FindConflicts(members))
        {
            yield return $"{options.Describe(Members)} {conflict}.";
        }
    }

    private static IEnumerable<string> ValidateOwnEntry(PinyonOptions options)
    {
        string[] names = [.. options.Members.OfType<Member>().Select(member => $"'{member.Name}'")];
        if (names.Length == 0 || options.Membership is not null || !HasValidName(options)) yield break;

        if (options.OwnEntry is not { } own)
        {
            yield return $"{options.Describe(Members)} has no entry for this node: {options.Describe(Name)} is "
                + $"'{options.Name}', and the list names {string.Join(", ", names)}.";
        }
        else if (options.AdvertisedEndpoint is { } advertised && !MemberAddresses.AreSame(advertised, own.Address))
        {
            yield return $"{options.Describe(Advertised)} is {advertised}, but {options.Describe(Members)} puts this "
                + $"node, '{options.Name}', at {own.Address}; the two must agree.";
        }
    }

    private static IEnumerable<string> ValidateMembershipProvider(PinyonOptions options)
    {
        string weight = options.Describe(nameof(options.Weight));
        if (options.Weight is < 1 or > Member.MaxWeight)
        {
            yield return $"{weight} must be from 1 to {Member.MaxWeight}, not {options.Weight}.";
        }
        else if (options.Weight != 1 && !ClusterPlan.Of(options).IsFoundByRunId)
        {
            yield return $"{weight} must be 1 unless members use gossip or etcd; no other provider publishes weights.";
        }

        (string Option, bool IsSet)[] providers =
        [
            (Seeds, options.Seeds.Count > 0),
            (Dns, options.Dns is not null),
            (Etcd, options.Etcd?.Addresses.Count > 0),
            (Members, options.Members.Count > 0),
            (nameof(options.Membership), options.Membership is not null),
            (nameof(IMembershipProvider), options is { Membership: null, HasMembershipService: true }),
            (nameof(options.JoinLocal), options.JoinLocal is true),
        ];
        string[] used = [.. providers.Where(each => each.IsSet).Select(each => options.Describe(each.Option))];
        if (used.Length > 1) yield return $"{string.Join(" and ", used)} each select a membership provider; use one.";

        bool hasFixedAddress = options is { PeerEndpoint.Port: > 0 } or { AdvertisedEndpoint: not null };
        if (options.JoinLocal is true && hasFixedAddress)
        {
            yield return $"{nameof(options.JoinLocal)} picks a free loopback port; remove {Peer} and {Advertised}.";
        }
    }

    private static IEnumerable<string> ValidateZone(PinyonOptions options)
    {
        if (options.Zone is "") yield break;

        string zone = options.Describe(nameof(options.Zone));
        if (options.Zone is null || !Member.IsValidName(options.Zone))
        {
            yield return $"{zone} must be empty or a name of up to {Member.MaxNameLength} characters.";
        }
        else if (options.OwnEntry is { } own && own.Zone != options.Zone)
        {
            yield return $"{zone} is '{options.Zone}', but {options.Describe(Members)} does not put this node in that "
                + $"zone; list every member with its zone, as in {own}@{options.Zone}.";
        }
    }

    private static IEnumerable<string> ValidateEtcd(PinyonOptions options) =>
        (options.Etcd?.Validate(options.ClusterName) ?? [])
            .Select(error => $"{options.Describe(Etcd)} cannot be used: {error.TrimEnd('.')}.");

    private static IEnumerable<string> ValidateAutomaticPort(PinyonOptions options)
    {
        if (options.PeerEndpoint is not { Port: 0 }) return [];

        const string OtherProvider = "set a fixed port, or discover the members by gossip or etcd";
        (bool IsSet, string Option, string Conflict)[] conflicts =
        [
            (options.Members.Count > 0, Members, $"lists each member's name and port; {OtherProvider}"),
            (ClusterPlan.Of(options).Kind is ClusterKind.Custom, nameof(IMembershipProvider),
                $"cannot learn them; {OtherProvider}"),
            (options.Dns is not null, Dns, $"needs the same port on all members; {OtherProvider}"),
            (options.AdvertisedEndpoint is not null, Advertised,
                "has a fixed port; remove it, and listen on the address at which other members reach this node"),
            (options.PeerCertificate is not null, Certificate,
                $"must contain the node's name; set a fixed port, or use {options.Describe(Secret)}"),
        ];
        return conflicts.Where(each => each.IsSet).Select(each => $"{options.Describe(Peer)} has port 0, which selects "
            + $"a free port and a unique name, but {options.Describe(each.Option)} {each.Conflict}.");
    }

    private static IEnumerable<string> ValidateMinMembers(PinyonOptions options)
    {
        if (options.Members.Count == 0 || options.MinMembers <= options.Members.Count) yield break;
        yield return $"{options.Describe(nameof(options.MinMembers))} is {options.MinMembers}, but "
            + $"{options.Describe(Members)} lists only {options.Members.Count}; lower it, or list more members.";
    }

    // Neither count is a safe default. Without a replica, a crash loses the entries that the user wants to keep. With
    // one, half as many of them fit.
    private static IEnumerable<string> ValidateReplicaCounts(PinyonOptions options)
    {
        string[] groups = [.. options.Groups.OfType<GroupOptions>()
            .Where(group => group.NeedsReplicaCount)
            .Select(group => $"'{group.Name}'")];
        if (groups.Length == 0 || !ExpectsOtherNodes(options)) yield break;

        string subject = groups is [var only]
            ? $"The group {only} protects entries from eviction, so in a cluster it must state its replica count."
            : $"The groups {string.Join(", ", groups)} protect entries from eviction, so in a cluster each must state "
                + "its replica count.";
        yield return $"{subject} Set {options.Describe(nameof(GroupOptions.ReplicaCount))} to 1 to keep the entries "
            + "when a member crashes, which takes twice the memory. Or set it to 0 to accept that a crash loses that "
            + "member's entries, so that counters restart and locks are granted again.";
    }

    // A node that only waits for others can be a single server. It never gets a member that has not made the choice.
    private static bool ExpectsOtherNodes(PinyonOptions options) => ClusterPlan.Of(options).Kind switch
    {
        ClusterKind.Alone => false,
        ClusterKind.Static => options.Members.Count > 1,
        ClusterKind.Gossip => options.MinMembers > 1
            || options.Seeds.Any(seed => !MemberAddresses.AreSame(seed, OwnAddress.Resolve(options))),
        _ => true,
    };

    private static IEnumerable<string> ValidateOwnAddress(PinyonOptions options)
    {
        var plan = ClusterPlan.Of(options);
        bool choosesAddress = plan.Kind is ClusterKind.Database && options.AdvertisedEndpoint is null;
        if (!plan.IsDiscovered || choosesAddress) yield break;

        // Check that other members can reach this node's address; a loopback address is an error if they are on other
        // machines. If PeerEndpoint is set explicitly, only seeds count as other members, because members on one
        // machine may use a remote etcd server or DNS name.
        HostPort own = OwnAddress.Resolve(options);
        IEnumerable<HostPort> others = options.PeerEndpoint is null ? plan.Contacts : options.Seeds;
        if (MemberAddresses.ExplainUnreachable(own, others) is not { } reason) yield break;

        string advertised = options.Describe(Advertised);
        string fix = $"set {advertised} to the address at which other members reach this node";
        yield return options switch
        {
            { AdvertisedEndpoint: not null } => $"{advertised} is {own}, {reason}; use an address that they can reach.",
            { PeerEndpoint.Port: 0 } => $"{options.Describe(Peer)} is {options.PeerEndpoint}, {reason}; listen on the "
                + "address at which other members reach this node.",
            { PeerEndpoint: not null } => $"{options.Describe(Peer)} is {own}, {reason}; {fix}.",
            _ => $"The machine has several IPv4 addresses, or none; {fix}.",
        };
    }

    private static IEnumerable<string> ValidateAdvertisedEndpointIsUsed(PinyonOptions options)
    {
        if (options.AdvertisedEndpoint is null || ClusterPlan.Of(options).Kind is not ClusterKind.Alone) yield break;
        yield return $"{options.Describe(Advertised)} has no effect, because this node has no cluster; remove it, or "
            + $"set {options.Describe(Seeds)}, {options.Describe(Dns)} or {options.Describe(Peer)}.";
    }

    private static IEnumerable<string> ValidateIdentity(PinyonOptions options)
    {
        string secret = options.Describe(options.PeerSecret is null ? Secret : SecretText);
        string certificate = options.Describe(Certificate);
        if (options is { PeerSecret: not null, PeerSecretFile: not null })
        {
            return [$"{secret} and {options.Describe(Secret)} both authenticate members; use one."];
        }

        bool hasSecret = (options.PeerSecret ?? options.PeerSecretFile) is not null;
        if (options.PeerCertificate is { } files)
        {
            (string Key, string Path)[] parts =
            [
                (nameof(files.Certificate), files.Certificate), (nameof(files.Key), files.Key),
                (nameof(files.CaCertificate), files.CaCertificate),
            ];
            ILookup<bool, string> byIsMissing = parts.ToLookup(
                part => string.IsNullOrEmpty(part.Path), part => options.Describe($"{Certificate}:{part.Key}"));
            string missing = string.Join(" and ", byIsMissing[true]);
            if (missing.Length > 0) return [$"{byIsMissing[false].FirstOrDefault(certificate)} needs {missing} too."];
            if (hasSecret) return [$"{secret} and {certificate} both authenticate members; use one."];
        }

        string subject = hasSecret ? secret : certificate;
        string?[] paths = [options.PeerSecretFile, options.PeerCertificate?.Certificate, options.PeerCertificate?.Key];
        if (paths.OfType<string>().Any(SecretRedactor.IsFileContent))
        {
            return [$"{subject} takes the name of a file, not its contents or a URL."];
        }

        if (!HasValidName(options) || !options.AuthenticatesPeers) return [];
        try
        {
            options.CreateIdentity(NullLoggerFactory.Instance, TimeProvider.System)?.Dispose();
            return [];
        }
        catch (Exception exception) when (exception is InvalidDataException or ArgumentException)
        {
            return [$"{subject} cannot be used: {exception.Message.TrimEnd('.')}."];
        }
    }

    private static IEnumerable<string> ValidatePeerPortIsProtected(PinyonOptions options)
    {
        var plan = ClusterPlan.Of(options);
        if (options.AuthenticatesPeers || options.InsecurePeers || plan.Kind is ClusterKind.Database) yield break;

        string risk = "where non-members could read and write all entries; "
            + $"give all members {options.Describe(Secret)}, or allow it with {options.Describe(Insecure)}.";
        if (options.PeerEndpoint is { } endpoint)
        {
            if (!IPAddress.IsLoopback(endpoint.Address)) yield return $"{options.Describe(Peer)} is {endpoint}, {risk}";
        }
        else if (plan.HasPeerPort && options.OwnEntry is { } own && !MemberAddresses.IsLoopback(own.Address))
        {
            yield return $"{options.Describe(Members)} puts this node at {own.Address}, {risk}";
        }
        else if (plan.IsDiscovered
            && !plan.Contacts.Append(OwnAddress.Resolve(options)).All(MemberAddresses.IsLoopback))
        {
            yield return $"Members on other machines need an open peer port on this node, {risk}";
        }
    }

    private static IEnumerable<string> ValidateMemory(PinyonOptions options)
    {
        string memory = options.Describe(Memory);
        string inFlight = options.Describe(InFlight);
        if (options.MaxTypedLocalBytes < 0)
        {
            yield return $"{options.Describe(nameof(options.MaxTypedLocalBytes))} must not be negative.";
        }

        if (options.MaxInFlightBytes < PeeringOptions.MinInFlightBytes)
        {
            yield return $"{inFlight} must be at least {FormatSize(PeeringOptions.MinInFlightBytes)}, "
                + $"not {FormatSize(options.MaxInFlightBytes)}.";
        }

        long available = options.AvailableMemory ?? MemoryLimit.AvailableBytes;
        string limit = $"more than the {FormatSize(available)} available on this machine or container.";
        if (options.MemoryBytes > available)
        {
            yield return $"{memory} is {FormatSize(options.MemoryBytes)}, {limit}";
        }
        else if (!MemoryLimit.Fits(options.MemoryBytes, options.MaxInFlightBytes, available))
        {
            yield return $"{inFlight} is {FormatSize(options.MaxInFlightBytes)}, which with {memory} of "
                + $"{FormatSize(options.MemoryBytes)} is {limit}";
        }
    }

    private static bool HasValidName(PinyonOptions options) => Member.IsValidName(options.Name ?? "");
}
