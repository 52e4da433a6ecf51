using Pinyon.Cluster.Tests.RedisFuzzer;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Covers the limits of Lua scripts that depend on real time or on the files of a real process.</summary>
[Trait("Program", "native")]
[Collection(typeof(RunsAlone))]
public sealed class HostileScriptTests
{
    /// <summary>Makes <c>t</c> a list of 100,000 references to a string of 8 MB that converts to a number.</summary>
    private const string HugeNumbers = "local s, t = (' '):rep(8e6) .. '65', {} for i = 1, 1e5 do t[i] = s end ";

    /// <summary>Scripts that would each spend minutes in one call of native code.</summary>
    private static readonly string[] Scripts =
    [
        HugeNumbers + "return math.max(unpack(t))",
        HugeNumbers + "return string.char(unpack(t))",
        HugeNumbers + "return string.format(('%f'):rep(1e5), unpack(t))",
        "local t = {} setmetatable(t, {__call = t}) t()",
        "local s = ('\\0'):rep(8e6) while true do local _ = s < s end",
        "local t = {} for i = 1, 1e6 do t[i] = 1 end for i = 1, 1e6 do t[i] = nil end "
            + "local reply, map = {}, {map = t} for i = 1, 1e5 do reply[i] = map end return reply",
    ];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "full")]
    public async Task Slow_native_calls_fail_near_the_time_limit_while_others_are_served()
    {
        int port = Ports.Next();
        await using var node = ServerNode.WithFreePorts("node1");
        await node.StartAsync([node], "--resp", $"{port}");

        Task<string[]> hostile = Task.WhenAll(Scripts.Select(RunAsync));
        while (!hostile.IsCompleted)
        {
            (await CallAsync(port, "EVAL", "return redis.call('get', KEYS[1])", "1", "k")).ShouldBe("(nil)");
            await Task.Delay(TimeSpan.FromMilliseconds(100), TimeProvider.System, Cancellation);
        }

        (await hostile).ShouldAllBe(reply => reply.StartsWith("-ERR", StringComparison.Ordinal));

        // On few cores the scripts take turns, so each of the others can make a script wait in vain once.
        async Task<string> RunAsync(string script)
        {
            for (int attempt = 1; ; attempt++)
            {
                string reply = await CallAsync(port, "EVAL", script, "0");
                if (attempt == Scripts.Length || !reply.StartsWith("-TRYAGAIN", StringComparison.Ordinal)) return reply;
            }
        }
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Long_scripts_beyond_the_CPU_capacity_complete_or_get_TRYAGAIN()
    {
        int port = Ports.Next();
        await using var node = new ServerNode("node1", Ports.Next(), Ports.Next())
        {
            Variables = ["DOTNET_PROCESSOR_COUNT=2"],
        };
        await node.StartAsync([node], "--resp", $"{port}");
        const string Script = "local x = 0 for i = 1, 4e7 do x = x + i end return redis.status_reply('OK')";

        string[] replies =
            await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => CallAsync(port, "EVAL", Script, "0")));

        replies.ShouldContain("OK");
        replies.ShouldAllBe(reply => reply == "OK" || reply.StartsWith("-TRYAGAIN", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_node_without_the_Lua_library_refuses_only_scripts()
    {
        // The copy has the files of the program's directory, except the library.
        string program = ServerNode.Command[^1];
        DirectoryInfo copy = Directory.CreateTempSubdirectory("pinyon-");
        try
        {
            foreach (FileInfo file in new FileInfo(program).Directory!.EnumerateFiles())
            {
                if (file.Name.Contains("lua54", StringComparison.Ordinal)) continue;
                file.CopyTo(Path.Combine(copy.FullName, file.Name));
            }

            int port = Ports.Next();
            string[] command =
            [
                .. ServerNode.Command.SkipLast(1), Path.Combine(copy.FullName, Path.GetFileName(program)),
                "--http", $"{Ports.Next()}", "--resp", $"{port}",
            ];
            await using var node = RunningProcess.Start(command[0], command[1..]);
            await node.LineAsync("is ready", Cancellation);

            (await CallAsync(port, "EVAL", "return 1", "0")).ShouldContain("could not load the library lua54");
            (await CallAsync(port, "SCRIPT", "LOAD", "return 1")).ShouldContain("could not load the library lua54");
            (await CallAsync(port, "SET", "k", "1")).ShouldBe("OK");
        }
        finally
        {
            copy.Delete(recursive: true);
        }
    }

    private static async Task<string> CallAsync(int port, params string[] command)
    {
        using var connection = new FuzzConnection(port);
        var timeout = TimeSpan.FromSeconds(30);
        return $"{(await connection.SendAsync([new(command)], Cancellation).WaitAsync(timeout, Cancellation))[0]}";
    }
}
