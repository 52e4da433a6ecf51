using System.Collections;
using System.Reflection;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Placement;
using static System.FormattableString;

namespace Pinyon.Peering.Tests.Protocol;

/// <summary>
/// Describes a decoded message by its fields. Empty fields are left out, so that a field that a later version adds
/// does not change the description of an earlier message.
/// </summary>
internal sealed class MessageFields
{
    private readonly bool _hasProtocolVersions;

    public MessageFields(object message)
    {
        _hasProtocolVersions = message is GossipMessage;
        Text = Describe(message) ?? "";
    }

    public string Text { get; }

    /// <summary>The types, the fields that are not empty, and the enum values that occur in the message.</summary>
    public HashSet<string> Features { get; } = [];

    /// <summary>Returns the automatic properties and captured parameters of a type, or a tuple's fields.</summary>
    public static IEnumerable<FieldInfo> GetFields(Type type) => type
        .GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
        .Where(field => !field.Name.StartsWith('_') && !field.FieldType.IsSubclassOf(typeof(Delegate)))
        .OrderBy(GetName, StringComparer.Ordinal);

    public static string GetFeature(FieldInfo field) => $"{field.DeclaringType!.Name}.{GetName(field)}";

    private static string GetName(FieldInfo field) => field.Name.TrimStart('<').Split('>')[0];

    private static string? Hex(ReadOnlySpan<byte> bytes) => bytes.IsEmpty ? null : Convert.ToHexString(bytes);

    private string? Describe(object? value) => value switch
    {
        null or false or "" or BudgetReservation => null,
        true => "true",
        Index { Value: 0, IsFromEnd: false } => null,
        string or HostPort or Index => $"\"{value}\"",
        Enum member => AddFeature($"{member.GetType().Name}.{member}", $"{member:D}" == "0" ? null : $"{member:D}"),
        TimeSpan duration => Describe(duration.Ticks),
        IConvertible number => Invariant($"{number}") is not "0" and var text ? text : null,
        byte[] bytes => Hex(bytes),
        ReadOnlyMemory<byte> bytes => Hex(bytes.Span),
        CacheKey key => Hex(key.Bytes.Span),
        SlotSet { Count: > 16 } slots => $"{slots.Count}-slots-sum-{slots.Slots().Sum()}",
        SlotSet slots => Describe(slots.Slots()),
        ReplicaSlots { Any.IsEmpty: true } => null,
        ReplicaSlots slots => Describe(Enumerable.Range(0, GroupOptions.MaxReplicaCount + 1).Select(i => slots[i])),
        IEnumerable items => DescribeItems(items),
        _ => DescribeFields(value),
    };

    private string? DescribeItems(IEnumerable items)
    {
        bool isDefaultArray = items.GetType().GetProperty("IsDefault")?.GetValue(items) is true;
        string[] texts = isDefaultArray ? [] : [.. items.Cast<object>().Select(item => Describe(item) ?? "0")];
        return texts.Length == 0 ? null : $"[{string.Join(' ', texts)}]";
    }

    private string? DescribeFields(object value)
    {
        List<string> fields = [];
        foreach (FieldInfo field in GetFields(value.GetType()))
        {
            // Only gossip carries a member's version. Elsewhere, the decoder fills in its own.
            if (GetName(field) is nameof(Member.ProtocolVersion) && !_hasProtocolVersions) continue;
            if (Describe(field.GetValue(value)) is not { } text) continue;
            Features.Add(GetFeature(field));
            fields.Add($"{GetName(field)}={text}");
        }

        string name = value.GetType().IsGenericType ? "" : value.GetType().Name;
        bool isEmpty = fields.Count == 0 && value is not PeerDetail;
        return AddFeature(name, isEmpty ? null : $"{name}({string.Join(' ', fields)})");
    }

    private string? AddFeature(string feature, string? text)
    {
        Features.Add(feature);
        return text;
    }
}
