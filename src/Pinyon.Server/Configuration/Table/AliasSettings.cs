using System.Net;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration.Table;

/// <summary>The flags of the caches that Pinyon replaces. Each stands for some settings of the other tables.</summary>
internal static class AliasSettings
{
    public const string Section = "Flags of other caches (one hyphen works too)";

    private const string Open = "An address other than loopback implies --insecure-peers, as the original has no "
        + "protection either; not with --tokens or --http-cert. Add --peer-secret-file to keep others out.";

    public static readonly Setting<int> Port = new()
    {
        Flag = "--port",
        Shape = "PORT",
        Section = Section,
        DefaultInWords = "8080; GeeCache 8001, springcache 8888",
        Lowest = "101",
        Highest = "65535",
        Meaning = "LRUcache, GeeCache (8001 to 8003), Python cache: the HTTP port; members use PORT - 100. "
            + "springcache: the port of members.",
        Reason = "These are the originals' defaults.",
        Price = "Without --address, --peer or --etcd it implies --root-api documents.",
        Parser = ValueParsers.WholeNumber,
    };

    public static readonly Setting<IPAddress> Ip = new()
    {
        Flag = "--ip",
        Shape = "ADDR",
        Section = Section,
        DefaultInWords = "127.0.0.1",
        Meaning = "LRUcache: the address for clients and members. Implies --root-api documents.",
        Reason = "It is the original's default.",
        Price = Open,
        Parser = ValueParsers.Address,
    };

    public static readonly Setting<int> Regport = new()
    {
        Flag = "--regport",
        Shape = "PORT",
        Section = Section,
        DefaultInWords = "0, joins none",
        Lowest = "0",
        Highest = "65535",
        Meaning = "LRUcache: joins the node with this HTTP port at the same address.",
        Reason = "The first node has no other to join.",
        Price = "A node on another machine needs --join instead.",
        Parser = ValueParsers.WholeNumber,
    };

    public static readonly Setting<bool> Api = new()
    {
        Flag = "--api",
        Shape = "1|0",
        Section = Section,
        DefaultInWords = "0",
        Alone = "1",
        Meaning = "GeeCache: this node has the API on port 9999. Implies --demo.",
        Reason = "Only one node of a machine can have that port.",
        Price = "The node joins those with --port 8001 to 8003 on this machine.",
        Parser = text => ValueParsers.Switch(text switch { "1" => "on", "0" => "off", _ => text }),
    };

    public static readonly Setting<IPAddress> Address = new()
    {
        Flag = "--address",
        Shape = "ADDR",
        Section = Section,
        Meaning = "Python cache: the address for clients and members.",
        Reason = "The original has no default.",
        Price = Open,
        Parser = ValueParsers.Address,
    };

    public static readonly Setting<int> VirtualNodes = new()
    {
        Flag = "--replicas",
        Shape = "COUNT",
        Section = Section,
        Meaning = "Python cache: its virtual nodes. Has no effect, and the log says why.",
        Reason = "The ring is balanced without it.",
        Price = "It needs --address, so that it is not mistaken for the replicas of a group.",
        Parser = ValueParsers.WholeNumber,
    };

    public static readonly Setting<string> Peer = new()
    {
        Flag = "--peer",
        Shape = "NAME,...",
        Section = Section,
        Meaning = "springcache: the names of all members. Needs --name and the variable IP_ADDRESS; implies --etcd, "
            + "--demo and HTTP on port 9999. With an address it is the deprecated name of --peer-listen.",
        Reason = "The original has no default.",
        Price = Open,
        Parser = Parsed<string>.Good,
    };

    /// <summary>In the order of the help text.</summary>
    public static IReadOnlyList<Setting> All => [Port, Ip, Regport, Api, Address, VirtualNodes, Peer];
}
