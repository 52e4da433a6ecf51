using System.Collections.Immutable;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration.Table;

/// <summary>The settings that say who the members are, and how they know each other.</summary>
internal static class MemberSettings
{
    public const string Section = "Cluster";

    private static readonly List<Setting> Table = [];

    public static readonly Setting<ImmutableArray<HostPort>> Join = Row(new Setting<ImmutableArray<HostPort>>
    {
        Flag = "--join",
        Shape = "HOST:PORT,...",
        Section = Section,
        DefaultInWords = "none; others can join this node",
        Meaning = "Peer addresses of other members; any one that answers is enough, and this node may be among them.",
        Reason = "The first node of a cluster has no other to join.",
        Price = "Members find each other, and agree within 5 to 14 s on who is dead; there is no list to keep. "
            + "A node that finds no other after 5 s serves alone and keeps trying. Name several, so that a node can "
            + "start while one is down; a host name is resolved at each try, and may stand for all members.",
        Parser = ValueParsers.Addresses,
    });

    public static readonly Setting<HostPort> Dns = Row(new Setting<HostPort>
    {
        Flag = "--dns",
        Shape = "HOST:PORT",
        Section = Section,
        Meaning = "A DNS name at whose addresses the members are, and the port at which all of them listen for peers.",
        Reason = "Few networks have such a name; Compose and headless services of Kubernetes do.",
        Price = "No address in any configuration. The name is resolved every 5 s, and when a member starts. "
            + "A member that it no longer names is "
            + "asked itself, and keeps its slots while it answers; one that died keeps them until the name is updated.",
        Parser = ValueParsers.Taking<HostPort>("HOST:PORT, such as pinyon:7946", HostPort.TryParse),
    });

    public static readonly Setting<ImmutableArray<Uri>> Etcd = Row(new Setting<ImmutableArray<Uri>>
    {
        Flag = "--etcd",
        Shape = "URL,...",
        Section = Section,
        Meaning = "The addresses of an etcd in which the members find each other, such as http://10.0.0.5:2379.",
        Reason = "It is a system of its own to operate.",
        Price = "All members see the same list within milliseconds, however many they are, and a dead one is gone "
            + "after 5 to 10 s. While etcd is away, the members stay as they are. Name several of its members, so that "
            + "each of them may fail.",
        Parser = ValueParsers.Urls,
    });

    public static readonly Setting<string> EtcdCa = Row(new Setting<string>
    {
        Flag = "--etcd-ca",
        Shape = "FILE",
        Section = Section,
        DefaultInWords = "the CAs that the machine trusts",
        Meaning = "The CA of etcd's certificates in PEM form.",
        Reason = "It is needed with https:// only.",
        Price = "Only an etcd with a certificate of this CA is believed.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> EtcdCert = Row(new Setting<string>
    {
        Flag = "--etcd-cert",
        Shape = "FILE",
        Section = Section,
        Meaning = "The certificate by which etcd knows this node, in PEM form.",
        Reason = "An etcd may be open to its network.",
        Price = "A connection that is open keeps the old one. A new connection reads the file again, so a renewed one "
            + "needs no restart.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> EtcdKey = Row(new Setting<string>
    {
        Flag = "--etcd-key",
        Shape = "FILE",
        Section = Section,
        Meaning = "The private key of --etcd-cert in PEM form.",
        Reason = "It belongs to the certificate.",
        Price = "Everyone who can read it can write to etcd.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> ClusterName = Row(new Setting<string>
    {
        Flag = "--cluster",
        Shape = "NAME",
        Section = Section,
        Default = "pinyon",
        Meaning = "The name of the cluster, for --join and --etcd; members of another one are not seen.",
        Reason = "Most networks have one cluster.",
        Price = "Several clusters can share an etcd, and a wrong address in --join cannot merge two of them. All "
            + "members need the same name.",
        Parser = ValueParsers.ClusterName,
    });

    public static readonly Setting<int> Weight = Row(new Setting<int>
    {
        Flag = "--weight",
        Shape = "COUNT",
        Section = Section,
        DefaultInWords = "1",
        Lowest = "0",
        Highest = $"{Member.MaxWeight}",
        Meaning = "This node's share of the keys against the others', for --join and --etcd; 0 owns none.",
        Reason = "Most nodes have the same memory.",
        Price = "A node with twice the memory can have twice the keys. With 0 a node beside an application answers "
            + "hot keys from copies, and may come and go without moving any entry; each other key takes a hop.",
        Parser = ValueParsers.WholeNumber,
    });

    public static readonly Setting<ImmutableArray<Member>> Static = Row(new Setting<ImmutableArray<Member>>
    {
        Flag = "--static",
        Shape = "NAME=HOST:PORT,...",
        Section = Section,
        DefaultInWords = "no list; members join each other",
        Meaning = "All members of a fixed cluster with their peer addresses, this node included.",
        Reason = "A node without a list works on its own, and with those that join it.",
        Price = "Nothing else to operate, but every node needs the same list, and a change needs a restart. Nodes "
            + "with different lists disagree about owners: they still answer, with more misses and with stale values "
            + "too; /healthz and the log of a node say so after 10 s.",
        Parser = StaticList.Parse,
    });

    public static readonly Setting<string> MembersFile = Row(new Setting<string>
    {
        Flag = "--members-file",
        Shape = "FILE",
        Section = Section,
        Meaning = "A file of members as in --static, each line with its newline; # begins a comment.",
        Reason = "A list that never changes needs no file.",
        Price = "Read again every second, so members can join and leave while all run, and entries go along. A change "
            + "counts when the file has stayed the same for two seconds. Replace the file in one step: write another "
            + "one beside it and rename that. A file that is written in place, with a pause of two seconds or more "
            + "after a whole line, is taken as the shorter list, and entries move for nothing; at the start of a node "
            + "the file counts at once. Change it at all nodes, and wait for the last one before "
            + "the next change: nodes that see different lists disagree about owners. A file that is missing or wrong "
            + "changes nothing, and a node that it does not name owns no keys and forwards everything.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<HostPort> Advertise = Row(new Setting<HostPort>
    {
        Flag = "--advertise",
        Shape = "HOST:PORT",
        Section = Section,
        DefaultInWords = "this node's entry in the list, else the --peer-listen address",
        Meaning = "Where the other members connect to, if that is not where this node listens.",
        Reason = "The list of members already has it, and without one the members connect to where the node listens.",
        Price = "Needed with address translation or published container ports. A wrong one makes this node, and "
            + "every key that it owns, unreachable for its peers. A node that listens on 0.0.0.0 or [::] needs it "
            + "only if its machine has several such addresses besides loopback; a container usually has one.",
        Parser = ValueParsers.Taking<HostPort>(
            "HOST:PORT, such as cache1.example:7946 or [2001:db8::1]:7946", HostPort.TryParse),
    });

    public static readonly Setting<string> PeerSecretFile = Row(new Setting<string>
    {
        Flag = "--peer-secret-file",
        Shape = "FILE",
        Section = Section,
        Meaning = "The cluster's secret, by which members know each other and encrypt.",
        Reason = "On one machine members reach each other by loopback addresses.",
        Price = "The simplest way to keep others out: openssl rand -hex 32 writes a secret, and every member gets the "
            + "same file. Encryption costs CPU at every exchange between members. The file is read again every second, "
            + "and may have two lines while the secret changes.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<bool> GenerateSecret = Row(new Setting<bool>
    {
        Flag = "--generate-secret",
        Shape = "on|off",
        Section = Section,
        Default = "off",
        Alone = "on",
        Meaning = "Writes a new secret to --peer-secret-file if that file does not exist.",
        Reason = "Members on different machines would each make another one.",
        Price = "Containers that share a volume need no step before their first start. A wrong file name is no longer "
            + "noticed at the start: the node has a secret of its own, and the others refuse it.",
        Parser = ValueParsers.Switch,
    });

    public static readonly Setting<string> PeerCert = Row(new Setting<string>
    {
        Flag = "--peer-cert",
        Shape = "FILE",
        Section = Section,
        Meaning = "In place of a secret: this member's certificate (PEM), with its --name as a DNS name.",
        Reason = "It needs a CA.",
        Price = "A member can be excluded by itself, at the expense of a CA to operate. The file is read again "
            + "every second; a certificate that cannot be used changes nothing.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> PeerKey = Row(new Setting<string>
    {
        Flag = "--peer-key",
        Shape = "FILE",
        Section = Section,
        Meaning = "The private key of --peer-cert in PEM form.",
        Reason = "It belongs to the certificate.",
        Price = "Everyone who can read it can act as this member.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<string> PeerCa = Row(new Setting<string>
    {
        Flag = "--peer-ca",
        Shape = "FILE",
        Section = Section,
        Meaning = "The CA of the members' certificates in PEM form.",
        Reason = "It belongs to the certificate.",
        Price = "Everyone with a certificate of this CA counts as a member, so the cluster needs a CA of its own. The "
            + "file may have two of them while the CA changes.",
        Parser = ValueParsers.FileName,
    });

    public static readonly Setting<bool> InsecurePeers = Row(new Setting<bool>
    {
        Flag = "--insecure-peers",
        Shape = "on|off",
        Section = Section,
        Default = "off",
        Alone = "on",
        Meaning = "Allows any --peer-listen address without a secret or certificates.",
        Reason = "Everyone who can connect to such an address can read and write all entries.",
        Price = "Saves the CPU of encryption, in a network that only members can reach.",
        Parser = ValueParsers.Switch,
    });

    /// <summary>In the order of the help text.</summary>
    public static IReadOnlyList<Setting> All => Table;

    // Static fields are initialized in the order of the source: the table comes first.
    private static Setting<T> Row<T>(Setting<T> setting)
    {
        Table.Add(setting);
        return setting;
    }
}
