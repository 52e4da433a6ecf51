using System.Threading.Channels;

namespace Pinyon.Demo;

/// <summary>
/// The demo's terminal interface: prompts for each step, reads key presses, and draws the counters in 80 columns.
/// </summary>
internal sealed class DemoScreen(DemoCluster cluster, DemoLoad load, DemoOrigin origin)
{
    private const int Victim = 3;
    private const int BarWidth = 48;
    private const int Bold = 1, Faint = 2, Red = 31, Green = 32;

    private static readonly int[] NodeColours = [34, 36, 33];
    private static readonly bool HasColour = string.IsNullOrEmpty(Environment.GetEnvironmentVariable("NO_COLOR"));

    /// <summary>The most recent key press. It stays buffered until a step prompts for a key.</summary>
    private readonly Channel<char> _keys =
        Channel.CreateBounded<char>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    private volatile string _step = "Loading the products, each through two nodes at once …";

    public string Summary =>
        $"{load.Requests:N0} requests: {load.Failed:N0} failed, {load.Stale:N0} stale, "
        + $"{MaxLoadsPerProduct} {PerProduct}.";

    private int MaxLoadsPerProduct => origin.Loads.DefaultIfEmpty().Max();

    private string PerProduct => MaxLoadsPerProduct == 1 ? "load per product" : "loads per product";

    public async Task PlayAsync(CancellationToken stop)
    {
        while (true)
        {
            // Wait until every product is replicated. Otherwise, killing its owner would cause a second load.
            await cluster.WaitUntilAsync(
                nodes => DemoCluster.AreSettled(nodes) && nodes.Sum(node => node!.Products) >= 2 * DemoLoad.Products,
                stop);
            await PromptAsync('k', "Press k to kill node3, which owns a third of the keys.", stop);
            cluster.Kill(Victim);
            _step = "node3 was killed. Replicas serve its keys until the failure is confirmed …";
            await cluster.WaitUntilAsync(nodes => DemoCluster.AreSettled(nodes[..^1]), stop);
            await PromptAsync('r', "node1 and node2 own all slots now. Press r to restart node3.", stop);
            _step = "node3 starts, and gets its slots back with all their entries …";
            await cluster.StartAsync(Victim, stop);
        }
    }

    /// <summary>Redraws the screen until the user quits.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        Console.TreatControlCAsInput = true; // A signal would stop the nodes before the load has stopped.
        Console.Write("\e[?1049h\e[?25l\e[?7l"); // Alternate screen, hidden cursor, no line wrapping.
        try
        {
            while (ReadKeys() && await timer.WaitForNextTickAsync(stop))
            {
                IEnumerable<string> lines = LinesOf(await cluster.GetStateAsync(stop)).Select(line => $"  {line}\e[K");
                Console.Write($"\e[H{string.Join('\n', lines)}\e[J");
            }
        }
        finally
        {
            Console.Write("\e[?7h\e[?25h\e[?1049l");
        }
    }

    private async Task PromptAsync(char key, string step, CancellationToken stop)
    {
        _step = step;
        await _keys.Reader.ReadAllAsync(stop).ContainsAsync(key, cancellationToken: stop);
    }

    /// <summary>Reads the pending key presses. Returns false if the user quits.</summary>
    private bool ReadKeys()
    {
        while (Console.KeyAvailable)
        {
            char key = char.ToLowerInvariant(Console.ReadKey(intercept: true).KeyChar);
            if (key is 'q' or '\u0003') return false;
            _keys.Writer.TryWrite(key);
        }

        return true;
    }

    private string[] LinesOf(NodeState?[] nodes) =>
    [
        "",
        $"{Paint(Bold, "Pinyon")}   This shop makes three caching mistakes. Find them in a minute:",
        "",
        $"         in the dashboard      {Paint(Bold, $"{DemoCluster.AddressOf(1)}ui/")}",
        $"         in another terminal   {Paint(Bold, "./pinyon.sh analyze")}",
        "         One is a finding. The tables of misses show the other two.",
        "",
        .. nodes.Select(RowOf),
        "",
        FormatCounter(Bold, load.Requests, "requests", "through node1 and node2, none repeated"),
        FormatCounter(load.Failed == 0 ? Green : Red, load.Failed, "failed", "an error, a lost key or a wrong value"),
        FormatCounter(load.Stale == 0 ? Green : Red, load.Stale, "stale", "a cart older than an acknowledged write"),
        FormatCounter(MaxLoadsPerProduct <= 1 ? Green : Red, MaxLoadsPerProduct, PerProduct, Counted(origin.Loads)),
        "",
        Paint(Bold, _step),
        Paint(Faint, "Press q to stop everything."),
    ];

    private static string Counted(ICollection<int> loads) =>
        $"the origin counted {loads.Sum():N0} loads of {loads.Count:N0} products";

    private static string RowOf(NodeState? node, int index)
    {
        if (node is null) return $"node{index + 1}    {Paint(Red, "down")}";
        string bar = Paint(NodeColours[index], new string('■', node.Slots * BarWidth / NodeState.AllSlots));
        return $"node{index + 1}   {node.Slots,6:N0} slots   {node.Products,5:N0} products   {bar}";
    }

    private static string FormatCounter(int colour, long count, string name, string meaning) =>
        $"{Paint(colour, $"{count,9:N0} {name,-18}")}{Paint(Faint, meaning)}";

    private static string Paint(int code, string text) => HasColour ? $"\e[{code}m{text}\e[0m" : text;
}
