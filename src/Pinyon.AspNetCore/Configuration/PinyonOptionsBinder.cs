using Microsoft.Extensions.Configuration;
using Pinyon.Groups;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Binds settings to <see cref="PinyonOptions"/>, for applications and for the standalone server.</summary>
/// <remarks>
/// The keys are in the tables <see cref="NodeSettings"/> and <see cref="GroupSettings"/>. The binder is handwritten so
/// that it can report all errors, including misspelled keys, and works without reflection. Errors are added to
/// <see cref="PinyonOptions.ConfigurationErrors"/>, and <see cref="PinyonOptionsValidator"/> reports them.
/// </remarks>
internal static class PinyonOptionsBinder
{
    /// <summary>
    /// The name of the configuration section that has one subsection for each node that is registered with a service
    /// key (<c>Pinyon:Caches:KEY</c>).
    /// </summary>
    public const string CachesKey = "Caches";

    /// <summary>Binds a section of an application's configuration.</summary>
    public static void Bind(IConfiguration section, PinyonOptions options)
    {
        options.GroupsInCode ??= options.Groups.Count;
        var root = SettingNode.FromConfiguration(section);

        // Every environment variable is a top-level key, so an unrelated one named PINYON gives the section a value.
        if (section is IConfigurationSection named && named.Path == named.Key) root.Value = null;
        var reader = new SettingReader([root], options.ConfigurationErrors);
        Bind(reader, options, beforeGroup: null);
        foreach (NodeSetting setting in NodeSettings.ForApplications) setting.Bind(reader, options);
        if (section[nameof(options.GroupPrefix)] is "") options.GroupPrefix ??= ""; // The reader skips empty values.
        reader.Find(CachesKey); // Marks the key as valid. Nodes with a service key read their settings from under it.
        reader.RejectUnknownKeys();
    }

    /// <summary>Binds the settings that applications and the server have in common.</summary>
    /// <param name="reader">Reads the top-level section. The caller checks that section for unknown keys.</param>
    /// <param name="options">Receives the values.</param>
    /// <param name="beforeGroup">Called before each group is bound, to set defaults and read additional keys.</param>
    public static void Bind(
        SettingReader reader, PinyonOptions options, Action<SettingReader, GroupOptions>? beforeGroup)
    {
        foreach (NodeSetting setting in NodeSettings.Common) setting.Bind(reader, options);
        BindEtcd(reader, options);
        if (reader.GetSection(nameof(options.PeerCertificate)) is { } certificate)
        {
            var files = new PeerCertificateFiles("", "", "");
            certificate.Bind(nameof(files.Certificate), FileName, path => files = files with { Certificate = path });
            certificate.Bind(nameof(files.Key), FileName, path => files = files with { Key = path });
            certificate.Bind(
                nameof(files.CaCertificate), FileName, path => files = files with { CaCertificate = path });
            certificate.RejectUnknownKeys();
            bool isEmpty = files is { Certificate: "", Key: "", CaCertificate: "" } && !certificate.Section.HasErrors;
            if (!isEmpty) options.PeerCertificate = files;
        }

        foreach (IGrouping<string, SettingNode> sections in FindGroups(reader).GroupBy(section => section.Key))
        {
            var groupReader = new SettingReader([.. sections], options.ConfigurationErrors);
            GroupOptions group = options.GetOrAddGroup(sections.Key);
            beforeGroup?.Invoke(groupReader, group);
            foreach (GroupSetting setting in GroupSettings.Configurable) BindGroupSetting(groupReader, setting, group);
            if (options.HybridCaches.TryGetValue(group.Name, out var cache)) BindHybridCache(groupReader, cache);
            groupReader.RejectUnknownKeys();

            // Skip the rest of a list after an unknown option, because it may be the rest of a password with a comma.
            if (sections.Any(section => section is { IsListEntry: true, IsInvalid: true })) break;
        }

        Func<string, bool> earlier = options.HasConfigurationError;
        options.HasConfigurationError = key => earlier(key) || reader.FindAll(key).Exists(node => node.HasErrors);
    }

    private static void BindEtcd(SettingReader reader, PinyonOptions options)
    {
        if (reader.GetSection(nameof(options.Etcd)) is not { } etcd) return;
        if (options.Etcd is IBindableOptions etcdOptions) etcdOptions.Bind(etcd);
        else reader.Reject(etcd.Section, "needs the package Pinyon.Etcd and a call to UseEtcd()");
    }

    /// <summary>
    /// Returns the configuration sections of all cache groups from all configuration sources, highest-priority source
    /// first. A group can have a section in several sources. If a source gives the groups as a single string, all
    /// lower-priority sources are ignored.
    /// </summary>
    private static List<SettingNode> FindGroups(SettingReader reader)
    {
        List<SettingNode> all = [];
        foreach (SettingNode node in reader.FindAll(nameof(PinyonOptions.Groups)).TakeWhile(node => !node.IsInvalid))
        {
            if (node is { Value: null, Children: [{ Key: "0", Value: not null }, ..] })
            {
                node.Value = string.Join(',', node.Children.Select(entry => entry.Value));
            }

            Parsed<SettingNode[]> groups =
                node.Value is { } text ? GroupListParser.Parse(text, node.Subject) : new([.. node.Children], []);
            foreach (string error in groups.Errors) reader.Reject(node, error);

            // Group names appear in errors, logs and statistics, so they must not contain credentials.
            if (groups.Value.Any(group => SecretRedactor.IsConnectionText(group.Key)))
            {
                reader.Reject(node, "has a URL or a connection string in place of a group's name");
                break;
            }

            foreach ((string name, _) in groups.Value.CountBy(group => group.Key).Where(count => count.Value > 1))
            {
                reader.Reject(node, $"names the group '{name}' twice");
            }

            all.AddRange(groups.Value);
            if (node.Value is not null) break;
        }

        return all;
    }

    private static void BindGroupSetting(SettingReader reader, GroupSetting setting, GroupOptions group)
    {
        bool isBound = TryBind(Switch) || TryBind(Number)
            || TryBind<TimeSpan>(setting.Name is nameof(GroupOptions.TimeToLive) ? Lifetime : Duration)
            || TryBind<int>(setting.Name.EndsWith("Percent", StringComparison.Ordinal) ? Percent : WholeNumber)
            || TryBind(EvictionPolicy) || TryBind(EnumName<EvictionScope>) || TryBind(EnumName<GroupPlacement>);
        if (!isBound) throw new NotSupportedException($"The type of the group option {setting.Name} has no parser.");

        // Returns false if the setting has another type than the parser.
        bool TryBind<T>(Func<string, Parsed<T>> parse)
            where T : struct
        {
            Action<T>? assign = setting.Setter switch
            {
                Action<GroupOptions, T> set => value => set(group, value),
                Action<GroupOptions, T?> set => value => set(group, value),
                _ => null,
            };
            if (assign is not null) reader.Bind(setting.Name, parse, assign);
            return assign is not null;
        }
    }

    private static void BindHybridCache(SettingReader reader, PinyonHybridCacheOptions cache)
    {
        reader.Bind(nameof(cache.MaxKeyLength), WholeNumber, value => cache.MaxKeyLength = value);
        reader.Bind(nameof(cache.MaxPayloadBytes), Size, value => cache.MaxPayloadBytes = value);
        reader.Bind(nameof(cache.MaxLocalEntries), WholeNumber, value => cache.MaxLocalEntries = value);
        reader.Bind(nameof(cache.MaxLocalBytes), Size, value => cache.MaxLocalBytes = value);
        reader.Bind(nameof(cache.MaxFactoryTime), Duration, value => cache.MaxFactoryTime = value);
        reader.Bind(nameof(cache.MaxOutageStaleness), Duration, value => cache.MaxOutageStaleness = value);
        reader.Bind(nameof(cache.TrackDependencies), Switch, value => cache.TrackDependencies = value);
        reader.Bind(nameof(cache.ReportTagMetrics), Switch, value => cache.ReportTagMetrics = value);
        reader.Bind(nameof(cache.CompressAboveBytes), Size, value => cache.CompressAboveBytes = value);
        cache.DefaultEntryOptions = new PinyonEntryOptions
        {
            Expiration = ReadDuration(nameof(PinyonEntryOptions.Expiration)),
            LocalCacheExpiration = ReadDuration(nameof(PinyonEntryOptions.LocalCacheExpiration)),
        }.WithDefaults(cache.DefaultEntryOptions ?? new());

        TimeSpan? ReadDuration(string key) => reader.TryRead(key, Duration, out TimeSpan value) ? value : null;
    }
}

/// <summary>
/// An options class from another package, such as Pinyon.Etcd, that reads its values from its own configuration
/// section.
/// </summary>
internal interface IBindableOptions
{
    /// <summary>Sets the options from a section. Invalid values and unknown keys are reported to the reader.</summary>
    void Bind(SettingReader reader);
}
