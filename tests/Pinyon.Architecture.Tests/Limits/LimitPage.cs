using System.Text;

namespace Pinyon.Architecture.Tests.Limits;

/// <summary>Writes the page of the limits that users can meet, and the page of all other limits.</summary>
internal static class LimitPage
{
    public const string Path = "docs/reference/limits.md";
    public const string InternalPath = "docs/internals/resource-limits.md";

    private const string Head = """
        # Limits

        <!-- Generated from tests/Pinyon.Architecture.Tests/Limits by a test; change it there. -->

        This page lists the limits that an application can reach, and what happens when it does. Each limit applies to
        one node. A limit that you can change appears as the name of its [setting](configuration.md), with the default
        in parentheses.

        Several limits are lower in a small container, because they follow from the *working memory*, which is the
        memory that a server has besides its entries. [Sizing](../operate/sizing.md) gives the figures. Queues and
        buffers inside a node have [further limits](../internals/resource-limits.md).

        """;

    private const string InternalHead = """
        # Internal resource limits

        <!-- Generated from tests/Pinyon.Architecture.Tests/Limits by a test; change it there. -->

        Every resource that a client or another node can consume is bounded. This page lists the bounds that
        [Limits](../reference/limits.md) omits, because applications rarely notice them. The table in
        `tests/Pinyon.Architecture.Tests/Limits` also gives each resource's timeout, its behavior at the limit and its
        test.

        """;

    public static string Write()
    {
        ILookup<string?, Limit> topics = LimitTable.All.SelectMany(section => section.Limits)
            .ToLookup(limit => limit.Topic, StringComparer.Ordinal);
        var page = new StringBuilder(Head);
        foreach (string topic in LimitTopic.All)
        {
            page.Append($"\n## {topic}\n\n| Resource | Limit | Beyond the limit |\n|---|---|---|\n");
            foreach (Limit limit in topics[topic])
            {
                string bound = limit.Time is null ? limit.Bound : $"{limit.Bound}. {limit.Time}.";
                page.Append($"| {limit.Resource} | {bound} | {limit.WhenFull}. |\n");
            }

            AppendCounters(page, topics[topic]);
        }

        return LimitValues.Fill(page.ToString());
    }

    public static string WriteInternal()
    {
        var page = new StringBuilder(InternalHead);
        foreach ((string section, Limit[] all) in LimitTable.All)
        {
            Limit[] limits = [.. all.Where(limit => limit.Topic is null)];
            if (limits.Length == 0) continue;

            page.Append($"\n## {section}\n\n| Resource | Limit |\n|---|---|\n");
            foreach (Limit limit in limits) page.Append($"| {limit.Resource} | {limit.Bound} |\n");
            AppendCounters(page, limits);
        }

        return LimitValues.Fill(page.ToString());
    }

    private static void AppendCounters(StringBuilder page, IEnumerable<Limit> limits)
    {
        string[] paths = [.. limits.SelectMany(limit => limit.Shown).Distinct(StringComparer.Ordinal)];
        if (paths.Length == 0) return;

        page.Append("\nRelated counters in a server's `/statz`:\n");
        page.AppendJoin(",\n", paths.Select(path => $"`{path}`")).Append(".\n");
    }
}
