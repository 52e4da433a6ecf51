using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration.Table;

/// <summary>The settings that say where the HTTP dialects and the shell answer.</summary>
internal static class DialectSettings
{
    public const string Section = "Dialects and the shell";

    public static readonly Setting<RootApi> Root = new()
    {
        Flag = "--root-api",
        Shape = "sdcs|documents",
        Section = Section,
        Default = "sdcs",
        Meaning = "The dialect at /; both also answer at /sdcs/ and /documents.",
        Reason = "It can store, return and delete any JSON value.",
        Price = "POST / means something else in each, so clients of the other one need its prefix.",
        Parser = ValueParsers.OneOf<RootApi>(),
    };

    public static readonly Setting<string> ApiGroup = new()
    {
        Flag = "--api-group",
        Shape = "NAME",
        Section = Section,
        DefaultInWords = "scores if there is such a group, else default",
        Meaning = "The group of /api, /api/get and /api/set.",
        Reason = "GeeCache and springcache have this one group.",
        Price = "Clients see one group only if all members name the same.",
        Parser = Parsed<string>.Good,
    };

    public static readonly Setting<BindAddress> ApiPort = new()
    {
        Flag = "--api-port",
        Shape = "[ADDR:]PORT",
        Section = Section,
        Meaning = "A second HTTP port, which answers /api?key= and nothing else.",
        Reason = "The port of --http answers it too.",
        Price = "Clients that reach only this port can only read, and only one group. Both ports share the limit of "
            + "connections, the certificate and the tokens.",
        Parser = ValueParsers.Taking<BindAddress>(BindAddress.Form, BindAddress.TryParse),
    };

    public static readonly Setting<string> GeecachePath = new()
    {
        Flag = "--geecache-path",
        Shape = "PATH",
        Section = Section,
        Default = "/_geecache",
        Meaning = "Where GeeCache's clients ask for PATH/GROUP/KEY; the default answers too.",
        Reason = "It is the original's.",
        Price = "Keys of SDCS that begin with it need the prefix /sdcs.",
        Parser = ValueParsers.BasePath,
    };

    public static readonly Setting<string> Basepath = new()
    {
        Flag = "--basepath",
        Shape = "PATH",
        Section = Section,
        Default = "/cache",
        Meaning = "Where the Python cache's clients ask for PATH/GROUP/KEY; the default answers too.",
        Reason = "It is the original's.",
        Price = "Keys of SDCS that begin with it need the prefix /sdcs.",
        Parser = ValueParsers.BasePath,
    };

    public static readonly Setting<bool> Interactive = new()
    {
        Flag = "--interactive",
        Shape = "on|off",
        Section = Section,
        Default = "off",
        Alone = "on",
        Meaning = "Reads commands from the node's terminal: get, set, delete, owner, nodes, heartbeats, quit.",
        Reason = "A service has no terminal.",
        Price = "The terminal has all rights, whatever --tokens says. The node leaves when its input ends.",
        Parser = ValueParsers.Switch,
    };

    /// <summary>In the order of the help text.</summary>
    public static IReadOnlyList<Setting> All => [Root, ApiGroup, ApiPort, GeecachePath, Basepath, Interactive];
}
