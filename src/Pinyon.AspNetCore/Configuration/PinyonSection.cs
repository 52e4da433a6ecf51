using System.Net;
using Microsoft.Extensions.Configuration;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Reads a section of an application's configuration into the options of a node.</summary>
/// <remarks>Written by hand, so that it names every wrong key, also misspelt ones, and works in native code.</remarks>
internal static class PinyonSection
{
    //   "Pinyon": {
    //     "Name": "node1",
    //     "Members": { "node1": "10.0.0.1:7946", "node2": "10.0.0.2:7946" },     or "Join": [ "10.0.0.1:7946" ]
    //     "MemoryBytes": 268435456,
    //     "Groups": { "users": { "TimeToLive": "00:05:00", "Replicas": 1 } }
    //   }

    /// <summary>The section with one section for each node that has a key.</summary>
    public const string CachesKey = "Caches";

    private const string MembersKey = nameof(PinyonOptions.Members);
    private const string GroupsKey = nameof(PinyonOptions.Groups);

    /// <summary>Reads what is there; faults become faults of the options.</summary>
    public static void Read(IConfiguration section, PinyonOptions options)
    {
        var reader = new SectionReader(section, options.SectionFaults);
        options.Name = reader.Text(nameof(options.Name)) ?? options.Name;
        options.ClusterName = reader.Text(nameof(options.ClusterName)) ?? options.ClusterName;
        options.MemoryBytes = reader.Value<long>(nameof(options.MemoryBytes)) ?? options.MemoryBytes;
        options.RequestTimeout = reader.Value<TimeSpan>(nameof(options.RequestTimeout)) ?? options.RequestTimeout;
        options.MigrationTimeout = reader.Value<TimeSpan>(nameof(options.MigrationTimeout)) ?? options.MigrationTimeout;
        options.MigrationBytesPerSecond =
            reader.Value<long>(nameof(options.MigrationBytesPerSecond)) ?? options.MigrationBytesPerSecond;
        options.MaxInFlightBytes = reader.Value<long>(nameof(options.MaxInFlightBytes)) ?? options.MaxInFlightBytes;
        options.PeerEndpoint = reader.Value<BoundAddress>(nameof(options.PeerEndpoint))?.EndPoint
            ?? options.PeerEndpoint;
        options.PeerSecretFile = reader.Text(nameof(options.PeerSecretFile)) ?? options.PeerSecretFile;
        options.PeerCertificate = ReadCertificate(reader) ?? options.PeerCertificate;
        options.InsecurePeers = reader.Value<bool>(nameof(options.InsecurePeers)) ?? options.InsecurePeers;
        options.Weight = reader.Value<int>(nameof(options.Weight)) ?? options.Weight;
        options.AdvertisedEndpoint = reader.Value<Place>(nameof(options.AdvertisedEndpoint))?.Address ?? options.AdvertisedEndpoint;
        options.Dns = reader.Value<Place>(nameof(options.Dns))?.Address ?? options.Dns;
        options.JoinLocal = reader.Value<bool>(nameof(options.JoinLocal)) ?? options.JoinLocal;
        reader.Section(CachesKey);   // those nodes read it
        ReadEtcd(reader.Section(nameof(options.Etcd)), options);
        ReadMembers(reader, options);
        ReadJoin(reader, options);
        foreach (SectionReader group in reader.Children(GroupsKey))
        {
            if (options.HybridCaches.TryGetValue(group.Key, out var cache)) ReadHybridCache(group, cache);
            options.AddGroup(group.Key, known => ReadGroup(group, known));
        }

        reader.RefuseOthers();
    }

    private static PeerCertificateFiles? ReadCertificate(SectionReader reader)
    {
        PeerCertificateFiles? files = null;
        foreach (SectionReader file in reader.Children(nameof(PinyonOptions.PeerCertificate)))
        {
            files ??= new PeerCertificateFiles("", "", "");
            string path = file.OwnText ?? "";
            if (file.IsNamed(nameof(files.Certificate))) files = files with { Certificate = path };
            else if (file.IsNamed(nameof(files.Key))) files = files with { Key = path };
            else if (file.IsNamed(nameof(files.CaCertificate))) files = files with { CaCertificate = path };
            else file.Refuse($"there is {nameof(files.Certificate)}, {nameof(files.Key)}, {nameof(files.CaCertificate)}");
        }

        return files;
    }

    private static void ReadMembers(SectionReader reader, PinyonOptions options)
    {
        Member?[] members = [.. reader.Children(MembersKey).Select(MemberOf)];
        if (members.Length == 0) return;
        options.Members.Clear();
        foreach (Member member in members.OfType<Member>()) options.Members.Add(member);
    }

    private static void ReadJoin(SectionReader reader, PinyonOptions options)
    {
        IReadOnlyList<(string Path, string Text)> seeds = reader.List(nameof(options.Seeds));
        if (seeds.Count > 0) options.Seeds.Clear();
        foreach ((string path, string text) in seeds)
        {
            if (MemberAddresses.Read(text, options.Seeds.Add) is { } why) options.SectionFaults.Add($"{path}: {why}.");
        }
    }

    private static void ReadEtcd(IConfigurationSection section, PinyonOptions options)
    {
        if (!section.Exists()) return;
        if (options.Etcd is { } etcd) etcd.Read(section);
        else options.SectionFaults.Add($"{section.Path} needs the package Pinyon.Etcd, and a call of UseEtcd().");
    }

    private static Member? MemberOf(SectionReader reader)
    {
        try
        {
            return new Member(reader.Key, reader.OwnText ?? "");
        }
        catch (ArgumentException fault)
        {
            reader.Refuse(fault.Message);
            return null;
        }
    }

    private static void ReadHybridCache(SectionReader reader, PinyonHybridCacheOptions cache)
    {
        cache.MaximumKeyLength = reader.Value<int>(nameof(cache.MaximumKeyLength)) ?? cache.MaximumKeyLength;
        cache.MaximumPayloadBytes = reader.Value<long>(nameof(cache.MaximumPayloadBytes)) ?? cache.MaximumPayloadBytes;
        cache.MaximumLocalEntries = reader.Value<int>(nameof(cache.MaximumLocalEntries)) ?? cache.MaximumLocalEntries;
        cache.MaximumLocalBytes = reader.Value<long>(nameof(cache.MaximumLocalBytes)) ?? cache.MaximumLocalBytes;
        cache.MaximumFactoryTime = reader.Value<TimeSpan>(nameof(cache.MaximumFactoryTime)) ?? cache.MaximumFactoryTime;
        cache.ReportTagMetrics = reader.Value<bool>(nameof(cache.ReportTagMetrics)) ?? cache.ReportTagMetrics;
        cache.DefaultEntryOptions = new PinyonEntryOptions
        {
            Expiration = reader.Value<TimeSpan>(nameof(PinyonEntryOptions.Expiration)),
            LocalCacheExpiration = reader.Value<TimeSpan>(nameof(PinyonEntryOptions.LocalCacheExpiration)),
        }.WithDefaults(cache.DefaultEntryOptions ?? new());
    }

    private static void ReadGroup(SectionReader reader, GroupOptions group)
    {
        
        {
            group.TimeToLive = reader.Value<TimeSpan>(nameof(group.TimeToLive)) ?? group.TimeToLive;
            group.TimeToIdle = reader.Value<TimeSpan>(nameof(group.TimeToIdle)) ?? group.TimeToIdle;
            group.JitterRatio = reader.Value<double>(nameof(group.JitterRatio)) ?? group.JitterRatio;
            group.NotFoundTimeToLive =
                reader.Value<TimeSpan>(nameof(group.NotFoundTimeToLive)) ?? group.NotFoundTimeToLive;
            group.LoadTimeout = reader.Value<TimeSpan>(nameof(group.LoadTimeout)) ?? group.LoadTimeout;
            group.MaxConcurrentLoads = reader.Value<int>(nameof(group.MaxConcurrentLoads)) ?? group.MaxConcurrentLoads;
            group.RefreshAfter = reader.Value<TimeSpan>(nameof(group.RefreshAfter)) ?? group.RefreshAfter;
            group.StaleIfError = reader.Value<TimeSpan>(nameof(group.StaleIfError)) ?? group.StaleIfError;
            group.CapacityShare = reader.Value<double>(nameof(group.CapacityShare)) ?? group.CapacityShare;
            group.ReplicaCount = reader.Value<int>(nameof(group.ReplicaCount)) ?? group.ReplicaCount;
            group.WaitForReplicas = reader.Value<bool>(nameof(group.WaitForReplicas)) ?? group.WaitForReplicas;
            group.EnableNearCache = reader.Value<bool>(nameof(group.EnableNearCache)) ?? group.EnableNearCache;
            group.NearCacheMinReadsPerSecond = reader.Value<double>(nameof(group.NearCacheMinReadsPerSecond)) ?? group.NearCacheMinReadsPerSecond;
            group.Eviction = reader.Policy(nameof(group.Eviction)) ?? group.Eviction;
            group.MaxEntries = reader.Value<int>(nameof(group.MaxEntries)) ?? group.MaxEntries;
            group.MidpointOldPercent = reader.Value<int>(nameof(group.MidpointOldPercent)) ?? group.MidpointOldPercent;
            group.MidpointOldTime = reader.Value<TimeSpan>(nameof(group.MidpointOldTime)) ?? group.MidpointOldTime;
        };
        reader.RefuseOthers();
    }

    /// <summary>A host and a port, <c>cache1.example:7946</c>.</summary>
    private readonly record struct Place(HostPort Address) : IParsable<Place>
    {
        public static Place Parse(string s, IFormatProvider? provider) =>
            TryParse(s, provider, out Place result) ? result : throw new FormatException($"'{s}' is not HOST:PORT.");

        public static bool TryParse(string? s, IFormatProvider? provider, out Place result)
        {
            bool isOne = HostPort.TryParse(s, out HostPort address);
            result = new Place(address);
            return isOne;
        }
    }

    /// <summary>An IP address and a port, <c>0.0.0.0:7946</c>.</summary>
    private readonly record struct BoundAddress(IPEndPoint EndPoint) : IParsable<BoundAddress>
    {
        public static BoundAddress Parse(string s, IFormatProvider? provider) => new(IPEndPoint.Parse(s));

        public static bool TryParse(string? s, IFormatProvider? provider, out BoundAddress result)
        {
            bool isOne = IPEndPoint.TryParse(s ?? "", out IPEndPoint? endpoint) && endpoint.Port > 0;
            result = isOne ? new BoundAddress(endpoint!) : default;
            return isOne;
        }
    }
}
