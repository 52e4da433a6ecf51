using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Pinyon.Configuration;
using Pinyon.Context;
using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes a <see cref="GroupAnnouncement"/>.</summary>
internal static class AnnouncementCodec
{
    // Wire format:
    //   header    run ID u64 | sequence u64 | joined at u64 | is client u8 | fields of newer versions …
    //   metadata  member name | number of groups u32 | groups … | application name | has group prefix u8
    //             | number of shared groups u32 | for each: group name, two application names
    //   group     name | is declared u8 | is for clients u8 | unset options u8 | number of settings u32
    //             | for each setting: i64

    private const int SequenceOffset = sizeof(ulong);
    private const int JoinedAtOffset = SequenceOffset + sizeof(ulong);
    private const int ClientOffset = JoinedAtOffset + sizeof(ulong);
    private const int HeaderLength = ClientOffset + sizeof(byte);
    private const int DefinitionPrefixLength = (3 * sizeof(byte)) + sizeof(uint);

    public static void Write(GroupAnnouncement announcement, IBufferWriter<byte> writer)
    {
        long groupsLength = announcement.Groups.Sum(static group =>
            MessageWriter.SizeOf(group.Key) + DefinitionPrefixLength + group.Value.Settings.Length * sizeof(long));
        long sharedLength = announcement.SharedGroups.SelectMany(GetNames).Sum(name => MessageWriter.SizeOf(name));
        long metadataLength = MessageWriter.SizeOf(announcement.Member) + sizeof(uint) + groupsLength
            + MessageWriter.SizeOf(announcement.Application.Name) + sizeof(byte) + sizeof(uint) + sharedLength;
        var message = new MessageWriter(writer, HeaderLength, metadataLength, payloadLength: 0);
        message.Write(announcement.RunId);
        message.Write(announcement.Sequence);
        message.Write(announcement.JoinedAt);
        message.Write(announcement.IsClient ? (byte)1 : (byte)0);
        message.Write((uint)metadataLength);
        message.Write(announcement.Member);
        message.Write((uint)announcement.Groups.Count);
        foreach ((string name, GroupDefinition definition) in announcement.Groups)
        {
            message.Write(name);
            message.Write(definition.IsDeclared ? (byte)1 : (byte)0);
            message.Write(definition.IsForClients);
            message.Write((byte)definition.Unset);
            message.Write((uint)definition.Settings.Length);
            foreach (long setting in definition.Settings) message.Write(setting);
        }

        message.Write(announcement.Application.Name);
        message.Write(announcement.Application.HasGroupPrefix);
        message.Write((uint)announcement.SharedGroups.Length);
        foreach (string name in announcement.SharedGroups.SelectMany(GetNames)) message.Write(name);
        message.Commit();
    }

    /// <summary>Decodes an announcement. The result retains no part of <paramref name="message"/>.</summary>
    public static ProtocolError Read(ReadOnlyMemory<byte> message, out GroupAnnouncement? announcement)
    {
        announcement = null;
        Span<byte> fields = stackalloc byte[HeaderLength];
        fields.Clear();
        var reader = new MessageReader(message, streamedPayload: null, fields);
        string member = reader.ReadName();
        Dictionary<string, GroupDefinition> groups = new(StringComparer.Ordinal);
        ProtocolError error =
            reader.ReadCount(GroupAnnouncement.MaxGroups, sizeof(ushort) + DefinitionPrefixLength, out int count);
        for (int i = 0; i < count && error is ProtocolError.None; i++) error = ReadGroup(ref reader, groups);
        if (error is not ProtocolError.None) return error;

        var application = new ApplicationIdentity(reader.ReadName(), reader.ReadBoolean());
        if (application.Name.Length > Member.MaxNameLength) return ProtocolError.Malformed;
        error = reader.ReadCount(GroupAnnouncement.MaxSharedGroups, 3 * sizeof(ushort), out count);
        if (error is not ProtocolError.None) return error;
        var shared = new SharedGroup[count];
        for (int i = 0; i < count; i++) shared[i] = new(reader.ReadName(), reader.ReadName(), reader.ReadName());
        if (!reader.IsFullyRead || !Member.IsValidName(member)) return ProtocolError.Malformed;

        announcement = new GroupAnnouncement(
            member,
            BinaryPrimitives.ReadUInt64LittleEndian(fields),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[SequenceOffset..]),
            groups)
        {
            JoinedAt = BinaryPrimitives.ReadUInt64LittleEndian(fields[JoinedAtOffset..]),
            IsClient = fields[ClientOffset] != 0,
            Application = application,
            SharedGroups = [.. shared],
        };
        return ProtocolError.None;
    }

    private static string[] GetNames(SharedGroup shared) => [shared.Group, shared.Application, shared.OtherApplication];

    private static ProtocolError ReadGroup(ref MessageReader reader, Dictionary<string, GroupDefinition> groups)
    {
        string name = reader.ReadName();
        bool isDeclared = reader.ReadByte() != 0;
        bool isForClients = reader.ReadByte() != 0;
        var unset = (InheritableOptions)reader.ReadByte();
        ProtocolError error = reader.ReadCount(GroupDefinition.MaxSettings, sizeof(long), out int count);
        if (error is not ProtocolError.None) return error;
        if (string.IsNullOrWhiteSpace(name) || name.Length > GroupOptions.MaxNameLength) return ProtocolError.BadGroup;

        long[] settings = new long[count];
        for (int i = 0; i < count; i++) settings[i] = reader.ReadInt64();
        groups[name] = new GroupDefinition(isDeclared, ImmutableCollectionsMarshal.AsImmutableArray(settings))
        {
            IsForClients = isForClients,
            Unset = unset,
        };
        return ProtocolError.None;
    }
}
