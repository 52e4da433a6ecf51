using System.Reflection;
using System.Runtime.InteropServices;
using System.Text.Json.Serialization.Metadata;
using Pinyon.Analysis;
using Pinyon.Configuration;
using Pinyon.Groups;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections;
using Pinyon.Placement;
using Pinyon.Procedures;
using Pinyon.Reports;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Protocol;

/// <summary>Pins everything on which nodes of consecutive releases must agree.</summary>
public sealed class ApprovedProtocolTests
{
    /// <summary>The fields of messages that stay on their node.</summary>
    private static readonly string[] LocalFields =
    [
        "PeerItem.Stream", "PeerResult.Stream", "GroupAnnouncement.Repetition", "KeySnapshot.FullCount",
        "PeerError.Exception",
    ];

    private static readonly Type[] MessageTypes =
    [
        typeof(HelloMessage), typeof(PeerHello), typeof(PeerHeader), typeof(PeerItem), typeof(PeerResult),
        typeof(SlotStatus), typeof(GroupAnnouncement), typeof(GroupDefinition), typeof(GroupWatermarks),
        typeof(GossipMessage), typeof(KeySnapshot), .. DetailCodecs.Table.Values.Select(codec => codec.DetailType),
    ];

    // An approved line has a message's bytes and fields, so it also fails if a reader and its writer change together.
    [Fact]
    public void Every_message_has_approved_bytes_that_decode_to_the_approved_fields()
    {
        List<string> lines = [];
        HashSet<string> covered = [];
        foreach (MessageKind kind in MessageKind.All)
        {
            HashSet<string> features = [];
            foreach (string[] words in ApprovedProtocol.Read("messages").Select(line => line.Split(' ', 3)))
            {
                if (words[0] == kind.Name) Add(Convert.FromHexString(words[1]), isApproved: true);
            }

            foreach (byte[] bytes in kind.Samples.Select(kind.Encode).OrderBy(bytes => bytes.Length))
            {
                Add(bytes, isApproved: false);
            }

            covered.UnionWith(features);

            void Add(byte[] bytes, bool isApproved)
            {
                if (kind.Decode(bytes) is not { } message) return;
                var fields = new MessageFields(message);
                if (!isApproved && features.IsSupersetOf(fields.Features)) return;
                features.UnionWith(fields.Features);
                lines.Add($"{kind.Name} {Convert.ToHexString(kind.Encode(message))} {fields.Text}");
            }
        }

        ApprovedProtocol.Verify("messages", lines);
        IEnumerable<string> required = MessageTypes.SelectMany(MessageFields.GetFields).Select(MessageFields.GetFeature)
            .Concat(Enum.GetNames<PeerOperation>().Select(name => $"{nameof(PeerOperation)}.{name}"));
        required.Except(covered).Except(LocalFields).ShouldBeEmpty("Add samples with these fields to MessageKind.");
    }

    [Fact]
    public void Every_enum_on_the_wire_has_its_approved_values()
    {
        IEnumerable<Type> flags = typeof(RequestCodec).Assembly.GetTypes()
            .Where(type => type is { IsEnum: true, IsNested: true } && type.Namespace == typeof(RequestCodec).Namespace);
        Type[] others =
        [
            typeof(FrameType), typeof(RejectionCode), typeof(PeerOperation), typeof(MemberState), typeof(Tally),
            typeof(EvictionPolicyKind), typeof(EvictionScope), typeof(GroupPlacement), typeof(DependencyTracking),
        ];
        HashSet<Type> reached = [];
        Array.ForEach(MessageTypes, Visit);

        ApprovedProtocol.Verify(
            "enums", ApprovedProtocol.Describe([.. reached.Where(type => type.IsEnum), .. flags, .. others]));

        void Visit(Type type)
        {
            if (!reached.Add(type) || type.IsEnum) return;
            Array.ForEach(type.IsArray ? [type.GetElementType()!] : type.GenericTypeArguments, Visit);
            if (type.Assembly != typeof(PeerItem).Assembly || type.IsAbstract) return;
            foreach (FieldInfo field in MessageFields.GetFields(type)) Visit(field.FieldType);
        }
    }

    [Fact]
    public void Shared_frames_and_group_settings_have_their_approved_layouts() => ApprovedProtocol.Verify("layouts",
    [
        .. from type in new[] { typeof(FrameItem), typeof(FrameResult) }
           from field in MessageFields.GetFields(type)
           select $"{type.Name}.{field.Name}: {field.FieldType.Name} at {Marshal.OffsetOf(type, field.Name)}",
        $"{nameof(FrameItem)}: {FrameItem.Size} bytes",
        $"{nameof(FrameResult)}: {FrameResult.Size} bytes",
        .. GroupSettings.All.Select((setting, index) => $"group setting {index}: {setting.Name}"),
        .. DetailCodecs.Table.Select(row => $"detail {row.Key}: {row.Value.DetailType.Name}"),
    ]);

    [Fact]
    public void Reports_have_their_approved_JSON_properties()
    {
        List<string> lines = [];
        HashSet<Type> visited = [];
        Visit(typeof(MemberReport));

        ApprovedProtocol.Verify("reports", lines);

        void Visit(Type type)
        {
            if (!visited.Add(type) || MemberReportJsonContext.Default.GetTypeInfo(type) is not { } contract) return;
            if (contract.ElementType is { } element) Visit(element);
            foreach (JsonPropertyInfo property in contract.Properties)
            {
                Type value = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
                lines.Add($"{type.Name}.{property.Name}: {value.Name}");
                Visit(value);
            }

            // The previous release would omit a new required property, so the list of them must not change.
            string[] required = [.. contract.Properties.Where(each => each.IsRequired).Select(each => each.Name)];
            if (contract.Properties.Count > 0) lines.Add($"{type.Name} requires [{string.Join(' ', required)}]");
        }
    }

    [Fact]
    public void Keys_and_slots_have_their_approved_places()
    {
        Member[] members =
        [
            new("a", "a:1") { Zone = "x" }, new("b", "b:1", weight: 2) { Zone = "x" }, new("c", "c:1") { Zone = "y" },
            new("d", "d:1"),
        ];
        var table = new SlotTable(new MembershipSnapshot(members));

        ApprovedProtocol.Verify("placement",
        [
            $"ring checksum {table.RingChecksum}",
            $"stable hash {StableHash.OfName("pinyon")}",
            $"slot {new CacheKey("pine").WithSlot(default).Slot}",
            .. from member in Enumerable.Range(0, members.Length)
               from rank in Enumerable.Range(0, members.Length)
               let slots = table.SlotsAtRank(member, rank)
               select $"member {member} at rank {rank}: {slots.Count} slots, whose sum is {slots.Slots().Sum()}",
        ]);
    }
}
