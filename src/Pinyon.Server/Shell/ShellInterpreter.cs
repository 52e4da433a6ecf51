using System.Text;
using Pinyon.Server.Access;

namespace Pinyon.Server.Shell;

/// <summary>Parses and executes the commands of the interactive shell, and returns their output as text.</summary>
/// <param name="directory">The node's cache groups. The shell needs no token for them.</param>
/// <param name="members">The members of the cluster.</param>
/// <param name="time">The clock that measures the round-trip time of pings.</param>
internal sealed class ShellInterpreter(ServedGroupDirectory directory, MemberList members, TimeProvider time)
{
    private static readonly (string Usage, string Meaning)[] Help =
    [
        ("get KEY", "shows a value; a group with a loader loads a missing one"),
        ("set KEY VALUE", "stores the rest of the line; quote a key with spaces"),
        ("delete KEY", "removes a value"),
        ("owner KEY", "shows which member owns a key"),
        ("use GROUP", "selects the group that the commands apply to"),
        ("nodes", "lists the members, and pings them"),
        ("heartbeats on|off", "shows a ping of every member each second"),
        ("help", "shows this list"),
        ("quit", "migrates the entries and stops this node, as Ctrl-D does"),
    ];

    private string _group = PinyonNodeOptions.DefaultGroup;

    public string Prompt => $"{members.LocalName}{(_group is PinyonNodeOptions.DefaultGroup ? "" : $" {_group}")}> ";

    public bool ShowsHeartbeats { get; private set; }

    private IReadOnlyDictionary<string, ServedGroup> ServedGroups => directory.GetVisible(ClientGrant.Unlimited);

    private ServedGroup ServedGroup => ServedGroups[_group];

    /// <summary>Executes one command line.</summary>
    /// <returns>The text to print, or null if the command is <c>quit</c> or <c>exit</c>.</returns>
    public async Task<string?> RunAsync(string line, CancellationToken cancellationToken)
    {
        if (line.Length > ShellTerminal.MaxLineLength)
        {
            return $"A line has at most {ShellTerminal.MaxLineLength:N0} characters.";
        }

        if (!TextDecoder.IsValid(line)) return $"This line of the input {TextDecoder.InvalidText}, and was skipped.";

        (string command, string arguments) = ShellText.SplitFirstWord(line);
        (string word, string rest) = ShellText.SplitFirstWord(arguments);
        try
        {
            return (command.ToLowerInvariant(), word, rest) switch
            {
                ("", "", "") => "",
                ("get", not "", "") => await GetAsync(word, cancellationToken),
                ("set", not "", not "") => await SetAsync(word, rest, cancellationToken),
                ("delete", not "", "") => await ServedGroup.DeleteAsync(word, cancellationToken) ? "deleted" : "(none)",
                ("owner", not "", "") => Describe(await ServedGroup.ExplainAsync(word, cancellationToken)),
                ("use", not "", "") => SelectGroup(word),
                ("nodes", "", "") => await ListMembersAsync(cancellationToken),
                ("heartbeats", "on" or "off", "") => ShowHeartbeats(word is "on"),
                ("help" or "?", _, _) => string.Join('\n', Help.Select(row => $"{row.Usage,-19}{row.Meaning}")),
                ("quit" or "exit", "", "") => null,
                (var other, _, _) => GetUsage(other),
            };
        }
        catch (ArgumentException)
        {
            return $"A key is text of at most {CacheKey.MaxLength:N0} bytes.";
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            return $"failed: {exception.Message}";
        }
    }

    /// <summary>Pings all other live members, and returns one line with each member's round-trip time.</summary>
    public async Task<string> HeartbeatAsync(CancellationToken cancellationToken)
    {
        string[] others = await Task.WhenAll(members.LiveMembers.Where(member => member.Name != members.LocalName)
            .Select(async member => $"{member.Name} {await PingAsync(member, cancellationToken)}"));
        return $"heartbeat: {(others.Length > 0 ? string.Join(", ", others) : "no other members")}";
    }

    private static string GetUsage(string command) =>
        Help.Where(row => ShellText.SplitFirstWord(row.Usage).Word == command).Select(row => $"Usage: {row.Usage}")
            .FirstOrDefault("There is no such command; help lists them.");

    private static string Describe(KeyExplanation key) =>
        $"{key.Owner.Name} (slot {key.Slot}, {(key.IsFound ? "has" : "does not have")} a value)";

    private async Task<string> GetAsync(CacheKey key, CancellationToken cancellationToken)
    {
        if (await ServedGroup.GetAsync(key, load: true, cancellationToken) is not { } entry) return "(none)";
        return entry.Length == 0 ? "(empty)" : await ShellText.FormatValueAsync(entry, cancellationToken);
    }

    private async Task<string> SetAsync(CacheKey key, string text, CancellationToken cancellationToken)
    {
        string value = ShellText.SplitFirstWord(text) is (var word, "") ? word : text;
        await ServedGroup.SetAsync(key, new CacheValue(Encoding.UTF8.GetBytes(value)), cancellationToken);
        return "stored";
    }

    private string SelectGroup(string group)
    {
        if (!ServedGroups.ContainsKey(group)) return $"The groups are {string.Join(", ", ServedGroups.Keys.Order())}.";
        _group = group;
        return "";
    }

    private string ShowHeartbeats(bool isEnabled)
    {
        ShowsHeartbeats = isEnabled;
        return isEnabled ? "Heartbeats are shown." : "Heartbeats are hidden; the members still watch each other.";
    }

    private async Task<string> ListMembersAsync(CancellationToken cancellationToken)
    {
        Member[] all = [.. members.LiveMembers];
        return string.Join('\n', await Task.WhenAll(all.Select(async member =>
            $"{member.Name.PadRight(all.Max(each => each.Name.Length))}  {member.Address,-21}  "
                + $"{member.State.ToString().ToLowerInvariant(),-7}  {await PingAsync(member, cancellationToken)}")));
    }

    private async Task<string> PingAsync(Member member, CancellationToken cancellationToken)
    {
        if (member.Name == members.LocalName) return "this node";
        long start = time.GetTimestamp();
        return await members.PingAsync(member.Name, cancellationToken)
            ? $"{time.GetElapsedTime(start).TotalMilliseconds:0.0} ms"
            : "no reply";
    }
}
