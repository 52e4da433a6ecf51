namespace Tour;

/// <summary>The steps of the tour. Each explains one idea, runs commands, and checks their results.</summary>
/// <remarks>
/// A key's owner depends only on the names of the nodes, so it is the same in every run. The steps use keys of node1,
/// and send their requests to node2 and node3. The printed requests therefore still work after node1 is killed.
/// </remarks>
internal sealed class Steps(Screen screen, Cluster cluster, string origin)
{
    private const string Default = "v1/groups/default";
    private const string OwnerPattern = "\"owner\":\"node.\"";
    private const string MissCausePattern = "\"missCause\":\"[a-z_]+\"";

    private string Node2 => cluster.GetAddress(2);

    private string Node3 => cluster.GetAddress(3);

    public async Task RunAsync()
    {
        await StartNodesAsync();
        await UseAnyNodeAsync();
        await LoadOnceAsync();
        await ReadHotKeyAsync();
        await EvictAsync();
        await ExpireAsync();
        await JoinAsync();
        await KillAsync();
        await UseFiveApisAsync();
    }

    private async Task StartNodesAsync()
    {
        await screen.BeginStepAsync("Three nodes", """
            The nodes find each other by gossip, and call each other over gRPC. They hold
            groups, which are named caches with their own settings.
            """);
        cluster.ShowServerFunction();
        await cluster.AddAsync(1, 2, 3);
        await screen.ExpectAsync(new Curl($"{Node2}/healthz").Grep("\"members\":[0-9]+"), "\"members\":3");
    }

    private async Task UseAnyNodeAsync()
    {
        await screen.BeginStepAsync("Any node serves any key", """
            A hash ring with virtual nodes gives each key one owner, to which the other
            nodes forward requests. Write through node2, and read through node3.
            """);
        await screen.ExpectAsync(Curl.Put($"{Node2}/{Default}/keys/pine", "nut"), "");
        await screen.ExpectAsync(new Curl($"{Node3}/{Default}/keys/pine"), "nut");
        await screen.ExpectAsync(new Curl($"{Node3}/{Default}/explain/pine").Grep(OwnerPattern), "\"owner\":\"node1\"");
        screen.Confirm("Both nodes forwarded the request to the owner, node1.");
    }

    private async Task LoadOnceAsync()
    {
        await screen.BeginStepAsync("Single flight", """
            The group "slow" loads missing keys from a web server that takes a second.
            100 callers ask two nodes for one key at once, and share the owner's load.
            """);
        var callers = new Curl($"{{{Node2},{Node3}}}/v1/groups/slow/keys/sales#[1-50]") { IsParallel = true };
        await screen.ExpectAsync(callers.Count("sales report"), "100 sales report");
        await screen.ExpectAsync(new Curl($"{origin}/loads"), "1");
        screen.Confirm("100 callers got the value, and the web server counted one load.");
    }

    private async Task ReadHotKeyAsync()
    {
        await screen.BeginStepAsync("Hot keys", """
            A node that often reads another node's key keeps a copy in its near cache.
            The owner invalidates all copies before it applies a write.
            """);
        string key = $"{Default}/keys/forecast";
        await screen.ExpectAsync(Curl.Put($"{Node2}/{key}", "sun"), "");
        screen.ShowComment("Read the key until node3 has a copy, and then 1000 times more.");
        await screen.RepeatUntilMatchAsync(
            new Curl($"{Node3}/{Default}/{{keys,explain}}/forecast").Grep("\"nearCacheHolders\":.\"node3\"."));
        await screen.ExpectAsync(new Curl($"{Node3}/{key}#[1-1000]").Count("sun"), "1000 sun");
        string[] metric = await screen.RunAsync(new Curl($"{Node3}/metrics").Grep("near_cache_hits.*default.*"));
        int hits = int.Parse(metric.Single().Split(' ')[^1]);
        screen.Confirm($"node3 served {hits} reads from its copy, without asking the owner.", hits > 0);

        await screen.ExpectAsync(Curl.Put($"{Node2}/{key}", "rain"), "");
        await screen.ExpectAsync(new Curl($"{Node3}/{key}"), "rain");
        screen.Confirm("The write through node2 invalidated the copy on node3.");
    }

    private async Task EvictAsync()
    {
        await screen.BeginStepAsync("LRU eviction", """
            The group "tiny" holds three entries per node, and evicts the least recently
            used. Store three keys of node1, read the oldest, and store a fourth.
            """);
        string tiny = $"{Node2}/v1/groups/tiny";
        await screen.ExpectAsync(Curl.Put($"{tiny}/keys/{{oak,elm,birch}}", "tree"), "");
        await screen.ExpectAsync(new Curl($"{tiny}/keys/oak"), "tree");
        await screen.ExpectAsync(Curl.Put($"{tiny}/keys/cedar", "tree"), "");
        await screen.ExpectAsync(new Curl($"{tiny}/keys/{{oak,birch,cedar}}").Count("tree"), "3 tree");
        await screen.ExpectAsync(new Curl($"{tiny}/explain/elm").Grep(MissCausePattern), "\"missCause\":\"evicted\"");
        screen.Confirm("elm was evicted. oak is older, but was used more recently.");
    }

    private async Task ExpireAsync()
    {
        await screen.BeginStepAsync("Expiration", """
            An entry is served until its time to live ends, and never afterwards.
            Store one entry for a second and another for an hour, and wait.
            """);
        await screen.ExpectAsync(Curl.Put($"{Node2}/{Default}/keys/dew?ttl=1s", "wet"), "");
        await screen.ExpectAsync(Curl.Put($"{Node2}/{Default}/keys/moss?ttl=1h", "green"), "");
        await screen.SleepAsync(seconds: 2);
        await screen.ExpectAsync(new Curl($"{Node3}/{Default}/keys/moss"), "green");
        await screen.ExpectAsync(new Curl($"{Node3}/{Default}/keys/dew") { ShowsStatus = true }, "404");
        await screen.ExpectAsync(
            new Curl($"{Node3}/{Default}/explain/dew").Grep(MissCausePattern), "\"missCause\":\"expired\"");
        screen.Confirm("dew has expired, and moss is still cached.");
    }

    private async Task JoinAsync()
    {
        await screen.BeginStepAsync("Consistent hashing", """
            A fourth node takes over about a quarter of the keys, with their values.
            With a hash modulo the number of nodes, three quarters would move.
            """);
        await screen.ExpectAsync(Curl.Put($"{Node2}/{Default}/keys/cone[1-1000]", "seed"), "");
        Curl owners = new Curl($"{Node2}/{Default}/explain/cone[1-1000]").Count(OwnerPattern);
        string[] before = await screen.RunAsync(owners);
        await cluster.AddAsync(4);
        string[] after = await screen.RunAsync(owners);
        int moved = before.Zip(after).Count(owner => owner.First != owner.Second);
        screen.Confirm($"{moved} of 1000 keys have a new owner.", moved is >= 200 and <= 300);
    }

    private async Task KillAsync()
    {
        await screen.BeginStepAsync("Failover", """
            Each of those keys has a replica on a second node, and no node is central.
            Kill node1, through which the others joined, and immediately read all keys.
            """);
        cluster.Kill(1);
        await screen.ExpectAsync(new Curl($"{Node3}/{Default}/keys/cone[1-1000]").Count("seed"), "1000 seed");
        screen.Confirm("No key was lost, and no request failed.");
    }

    private async Task UseFiveApisAsync()
    {
        await screen.BeginStepAsync("Five APIs", """
            The same nodes serve the HTTP APIs of five other caches. Three of them read
            the sample group "scores", whose loader knows Tom, Jack and Sam.
            """);
        screen.ShowComment("SDCS");
        const string Field = """{"age": 123}""";
        await screen.ExpectAsync(Curl.Post($"{Node2}/", Field), "");
        await screen.ExpectAsync(new Curl($"{Node3}/age"), Field);

        screen.ShowComment("GeeCache");
        await screen.ExpectAsync(new Curl($"{Node2}/api?key=Tom"), "630");

        screen.ShowComment("The Python cache");
        await screen.ExpectAsync(new Curl($"{Node3}/cache/scores/Jack"), "589");

        screen.ShowComment("LRUcache (--root-api documents serves it at / too)");
        const string Document = """{"key": "user", "id": 7}""";
        await screen.ExpectAsync(Curl.Post($"{Node2}/documents", Document), Document);
        await screen.ExpectAsync(new Curl($"{Node3}/documents?key=user"), Document);

        screen.ShowComment("springcache");
        await screen.ExpectAsync(new Curl($"{Node2}/api/get?key=Sam"), "value=567");
        screen.Confirm("Each API answered in its own format.");
    }
}
