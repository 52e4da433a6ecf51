using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration;

/// <summary>Finds the flag that a user probably meant by an unknown flag, variable or configuration key.</summary>
/// <remarks>
/// A hint never names one of <see cref="Settings.ImitatedFlags"/>, because such a flag changes several other settings.
/// </remarks>
internal static class FlagHints
{
    /// <summary>The names that other programs use for the server's flags.</summary>
    private static readonly (string Flag, string[] Names)[] Synonyms =
    [
        ("--http", ["host", "listen", "addr", "address", "port", "http-port", "url", "urls"]),
        ("--resp", ["redis", "redis-port", "resp-port"]),
        ("--grpc", ["grpc-port"]),
        ("--peer-listen", ["peer-port", "gossip-port", "cluster-port"]),
        ("--join", ["peers", "seed", "nodes", "servers", "regport"]),
        ("--name", ["id", "node", "node-id", "node-name"]),
        ("--memory", ["size", "capacity", "cache-size", "max-bytes"]),
        ("--eviction", ["policy", "lru"]),
        ("--replicas", ["replication", "replication-factor"]),
        ("--log-level", ["verbose", "debug", "quiet"]),
    ];

    /// <summary>Returns the flag that <paramref name="word"/> misspells or is a synonym for, or null.</summary>
    /// <param name="word">The unknown name.</param>
    /// <param name="otherFlags">Further candidates that are not settings, such as <c>--help</c>.</param>
    public static string? Find(string word, params string[] otherFlags)
    {
        Setting[] own = [.. Settings.All.ExceptBy(Settings.ImitatedFlags.Select(row => row.Flag), row => row.Flag)];
        return FindSynonym(name => SettingNode.KeysEqual(name, word))
            ?? Spelling.FindNearest(word, [.. own.Select(row => row.Flag), .. otherFlags], flag => flag)
            ?? Spelling.FindNearest(word, own, row => row.Key)?.Flag
            ?? FindMisspelledSynonym(word);
    }

    private static string? FindMisspelledSynonym(string word)
    {
        string? nearest = Spelling.FindNearest(word, Synonyms.SelectMany(row => row.Names), name => name);
        return FindSynonym(name => name == nearest);
    }

    private static string? FindSynonym(Func<string, bool> matches) =>
        Array.Find(Synonyms, row => row.Names.Any(matches)).Flag;
}
