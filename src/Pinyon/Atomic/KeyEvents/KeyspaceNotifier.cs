using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.KeyEvents;

/// <summary>
/// Publishes Redis's keyspace notifications for the keys that this node serves, and shares the setting that selects
/// them with all members.
/// </summary>
/// <remarks>
/// The newest setting wins, except that a setting from a node's configuration never replaces one that was made at run
/// time. A node sends its setting to all members when it is made, and to a member that becomes reachable. It also sends
/// the setting to one member per second, because a member can restart unnoticed.
/// </remarks>
internal sealed class KeyspaceNotifier : IViewObserver
{
    private static readonly CacheKey SettingChannel = new("pinyon:notify-keyspace-events");

    private readonly OrderedLock _lock = new(LockRank.Service);
    private readonly PubSubService _channels;
    private readonly ViewPublisher _views;
    private readonly NodeContext _node;
    private volatile Setting _setting = new(Classes: default, IsFromRunTime: false, Version: 0);
    private uint _repeats;

    public KeyspaceNotifier(PubSubService channels, ViewPublisher views, NodeContext node)
    {
        _channels = channels;
        _views = views;
        _node = node;
        channels.Subscribe(SettingChannel, ReceiveSettingAsync);
    }

    /// <summary>Returns the database number of a group, or null. Only databases have notifications.</summary>
    public required Func<string, int?> FindDatabase { get; init; }

    /// <summary>Called after <see cref="Classes"/> has changed.</summary>
    public required Action OnSettingChanged { get; init; }

    /// <summary>The notifications that are turned on in the cluster.</summary>
    public KeyspaceEventClasses Classes => _setting.Classes;

    /// <summary>Applies the setting from this node's configuration, unless one has been made at run time.</summary>
    public void SetDefault(KeyspaceEventClasses classes) =>
        Adopt(new Setting(classes, IsFromRunTime: false, _node.Clock.Next(_setting.Version)));

    /// <summary>Changes the setting, and completes when the reachable members have it. The task never fails.</summary>
    public Task ConfigureAsync(KeyspaceEventClasses classes)
    {
        Adopt(new Setting(classes, IsFromRunTime: true, _node.Clock.Next(_setting.Version)));
        return Task.WhenAll(_views.Current.Links.Select(SendSettingAsync));
    }

    /// <summary>Publishes the events of a change that is not part of a procedure.</summary>
    public void Notify(string group, KeyChange change, ReadOnlySpan<byte> key)
    {
        (string name, char eventClass) = change switch
        {
            KeyChange.Set or KeyChange.SetWithExpiration or KeyChange.Loaded => ("set", KeyspaceEventClasses.Strings),
            KeyChange.Incremented => ("incrby", KeyspaceEventClasses.Strings),
            KeyChange.Removed => ("del", KeyspaceEventClasses.Generic),
            KeyChange.ExpirationChanged => ("expire", KeyspaceEventClasses.Generic),
            KeyChange.Expired => ("expired", KeyspaceEventClasses.Expired),
            KeyChange.Evicted => ("evicted", KeyspaceEventClasses.Evicted),
            KeyChange.Created => ("new", KeyspaceEventClasses.NewKey),
            _ => ("", default(char)),
        };
        if (name.Length > 0) Notify(group, name, eventClass, key);
        if (change is KeyChange.SetWithExpiration) Notify(group, KeyChange.ExpirationChanged, key);
    }

    /// <summary>Publishes an event if its class is turned on. The caller may hold locks.</summary>
    /// <param name="group">The key's group.</param>
    /// <param name="name">The event's name, such as <c>del</c>.</param>
    /// <param name="eventClass">The letter that turns the event on.</param>
    /// <param name="key">The key, which is copied.</param>
    public void Notify(string group, string name, char eventClass, ReadOnlySpan<byte> key)
    {
        KeyspaceEventClasses classes = Classes;
        if (!classes.Has(eventClass) || FindDatabase(group) is not { } database) return;

        byte[] eventName = Encoding.ASCII.GetBytes(name);
        if (classes.Has(KeyspaceEventClasses.KeyspaceChannel)) Post(group, "keyspace", database, key, eventName);
        if (classes.Has(KeyspaceEventClasses.KeyEventChannel)) Post(group, "keyevent", database, eventName, key);
    }

    /// <summary>Sends the setting to the next member in turn. Call this once per second.</summary>
    public void RepeatSetting()
    {
        ImmutableArray<MemberLink> links = _views.Current.Links;
        if (links.IsEmpty || !_views.LocalState.StartGate.IsOpen) return;
        _node.Tasks.Observe(SendSettingAsync(links[(int)(_repeats++ % links.Length)]));
    }

    void IViewObserver.OnLinkChanged(MemberLink link) => _node.Tasks.Observe(SendSettingAsync(link));

    private void Post(string group, string family, int database, ReadOnlySpan<byte> suffix, ReadOnlySpan<byte> payload)
    {
        string prefix = string.Create(CultureInfo.InvariantCulture, $"__{family}@{database}__:");
        if (prefix.Length + suffix.Length > PubSubService.MaxChannelLength) return;
        byte[] channel = [.. Encoding.ASCII.GetBytes(prefix), .. suffix];
        _channels.Post(new ChannelMessage(SubscriptionKind.Channel, group, new CacheKey(channel), payload.ToArray()));
    }

    private async Task SendSettingAsync(MemberLink link)
    {
        if (_setting.Version == 0 || link.State is LinkState.Down) return;

        // Leave the stack of the link's notification. A member that misses the setting gets it from RepeatSetting.
        await IoThread.LeaveAsync();
        await _channels.SendAsync(link, SettingChannel, _setting.Encode(), CancellationToken.None);
    }

    private Task ReceiveSettingAsync(ReadOnlyMemory<byte> message)
    {
        if (Setting.Decode(message.Span) is { } setting && _node.Clock.IsPlausible(setting.Version)) Adopt(setting);
        return Task.CompletedTask;
    }

    private void Adopt(Setting setting)
    {
        using (_lock.Enter())
        {
            if (!setting.Replaces(_setting)) return;
            _setting = setting;
            OnSettingChanged();
        }
    }

    private sealed record Setting(KeyspaceEventClasses Classes, bool IsFromRunTime, ulong Version)
    {
        // Wire format: version u64 | classes u16 | made at run time u8
        private const int ClassesOffset = sizeof(ulong);
        private const int RunTimeOffset = ClassesOffset + sizeof(ushort);

        public static Setting? Decode(ReadOnlySpan<byte> message) => message.Length <= RunTimeOffset
            ? null
            : new Setting(
                new KeyspaceEventClasses(BinaryPrimitives.ReadUInt16LittleEndian(message[ClassesOffset..])),
                message[RunTimeOffset] != 0,
                BinaryPrimitives.ReadUInt64LittleEndian(message));

        public byte[] Encode()
        {
            byte[] message = new byte[RunTimeOffset + 1];
            BinaryPrimitives.WriteUInt64LittleEndian(message, Version);
            BinaryPrimitives.WriteUInt16LittleEndian(message.AsSpan(ClassesOffset), Classes.Bits);
            message[RunTimeOffset] = IsFromRunTime ? (byte)1 : (byte)0;
            return message;
        }

        public bool Replaces(Setting other) => GetRank().CompareTo(other.GetRank()) > 0;

        private (bool IsFromRunTime, ulong Version, ushort Bits) GetRank() => (IsFromRunTime, Version, Classes.Bits);
    }
}
