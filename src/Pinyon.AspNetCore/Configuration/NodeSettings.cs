using System.Collections.Immutable;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>The table of the configuration keys of <see cref="PinyonOptions"/>, apart from nested sections.</summary>
internal static class NodeSettings
{
    /// <summary>The settings of both applications and the server, which has a flag for each.</summary>
    public static ImmutableArray<NodeSetting> Common { get; } =
    [
        Row(nameof(PinyonOptions.Name), AnyText, (node, value) => node.Name = value),
        Row(nameof(PinyonOptions.ClusterName), AnyText, (node, value) => node.ClusterName = value),
        Row(nameof(PinyonOptions.Weight), WholeNumber, (node, value) => node.Weight = value),
        Row(nameof(PinyonOptions.MinMembers), WholeNumber, (node, value) => node.MinMembers = value),
        Row(nameof(PinyonOptions.UpdateFailoverTimeout), Duration, (node, value) => node.UpdateFailoverTimeout = value),
        Row(nameof(PinyonOptions.Zone), Parsed<string>.Valid, (node, value) => node.Zone = value),
        Row(nameof(PinyonOptions.PeerEndpoint), EndpointWithAnyPort, (node, value) => node.PeerEndpoint = value),
        Row(nameof(PinyonOptions.AdvertisedEndpoint), Address, (node, value) => node.AdvertisedEndpoint = value),
        Row(nameof(PinyonOptions.PeerSecret), AnyText, (node, value) => node.PeerSecret = value),
        Row(nameof(PinyonOptions.PeerSecretFile), FileName, (node, value) => node.PeerSecretFile = value),
        Row(nameof(PinyonOptions.InsecurePeers), Switch, (node, value) => node.InsecurePeers = value),
        Row(nameof(PinyonOptions.MemoryBytes), Size, (node, value) => node.MemoryBytes = value),
        Row(nameof(PinyonOptions.MaxInFlightBytes), Size, (node, value) => node.MaxInFlightBytes = value),
        Row(nameof(PinyonOptions.RequestTimeout), Duration, (node, value) => node.RequestTimeout = value),
        Row(nameof(PinyonOptions.MigrationTimeout), Duration, (node, value) => node.MigrationTimeout = value),
        Row(nameof(PinyonOptions.MigrationBytesPerSecond), Size, (node, value) => node.MigrationBytesPerSecond = value),
        ListRow(nameof(PinyonOptions.KeyPatterns), text => ListOf(text, AnyText), node => node.KeyPatterns),
        ListRow(nameof(PinyonOptions.Members), ParseMembers, node => node.Members),
        ListRow(nameof(PinyonOptions.Seeds), text => ListOf(text, Address), node => node.Seeds),
        Row(nameof(PinyonOptions.Dns), Address, (node, value) => node.Dns = value),
    ];

    /// <summary>The settings that the server does not have.</summary>
    public static ImmutableArray<NodeSetting> ForApplications { get; } =
    [
        Row(nameof(PinyonOptions.JoinLocal), Switch, (node, value) => node.JoinLocal = value),
        Row(nameof(PinyonOptions.GroupPrefix), Parsed<string>.Valid, (node, value) => node.GroupPrefix = value),
        Row(nameof(PinyonOptions.Servers), Parsed<string>.Valid, (node, value) => node.Servers = value, isList: true),
        Row(nameof(PinyonOptions.EnableLocalCache), Switch, (node, value) => node.EnableLocalCache = value),
        Row(nameof(PinyonOptions.MaxTypedLocalBytes), Size, (node, value) => node.MaxTypedLocalBytes = value),
    ];

    private static Parsed<ImmutableArray<Member>> ParseMembers(string text) =>
        MemberList(text, Member.IsValidName, $"a name of 1 to {Member.MaxNameLength} characters");

    private static NodeSetting Row<T>(
        string key, Func<string, Parsed<T>> parse, Action<PinyonOptions, T> set, bool isList = false) =>
        new(key, (reader, node) =>
        {
            if (isList) reader.FlattenList(key, isMap: key is nameof(PinyonOptions.Members));
            reader.Bind(key, parse, value => set(node, value));
        });

    private static NodeSetting ListRow<T>(
        string key, Func<string, Parsed<ImmutableArray<T>>> parse, Func<PinyonOptions, IList<T>> getList) =>
        Row(key, parse, (node, items) => Replace(getList(node), items), isList: true);

    private static void Replace<T>(IList<T> list, IEnumerable<T> items)
    {
        list.Clear();
        foreach (T item in items) list.Add(item);
    }
}

/// <summary>One configuration key of a node.</summary>
/// <param name="Key">The key, which is the name of its property in <see cref="PinyonOptions"/>.</param>
/// <param name="Bind">Sets the property if the key has a valid value, and reports an invalid one to the reader.</param>
internal sealed record NodeSetting(string Key, Action<SettingReader, PinyonOptions> Bind);
