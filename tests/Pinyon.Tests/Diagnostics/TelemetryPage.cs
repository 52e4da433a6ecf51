using System.Diagnostics.Metrics;
using System.Reflection;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;

namespace Pinyon.Tests.Diagnostics;

/// <summary>Writes docs/reference/telemetry.md from a node's instruments and log events.</summary>
internal static class TelemetryPage
{
    private const string Metrics = """
        # Telemetry reference

        This page lists the metrics, traces and log events of a node. [Monitoring](monitoring.md) shows how to collect
        them. The page is generated from the code: run `PINYON_APPROVE=1 ./test.sh Pinyon.Tests` to update it.

        ## Metrics

        A node publishes its metrics through a .NET meter named `Pinyon`. Nothing is measured unless a listener is
        attached. Each request adds one sample to a duration histogram, so the histogram's count is the number of
        requests. All other instruments report the node's own counters, which are read once per scrape.

        | Tag | Present on | Value |
        |---|---|---|
        | `pinyon.node` | every measurement | The node's name. |
        | `pinyon.group` | measurements of a group | The group's name, or `unknown` if this node has no such group. |
        | `pinyon.member` | traces only | The member that was called. Metrics omit it, because names come and go. |
        | `pinyon.operation` | durations | The operation, such as `get` or `set`. |
        | `pinyon.result` | durations | The outcome, such as "found", "not_found", "stored" or "owner_unreachable". |
        | `pinyon.result` | `pinyon.reads` | "hit", "expired", "evicted", "deleted", "invalidated" or "no_record". |
        | `pinyon.result` | `pinyon.audits` | "fresh" or "stale". |
        | `pinyon.pattern` | reads and audits | A [configured key pattern](analysis.md#key-patterns), or `*`. |
        | `pinyon.state` | `pinyon.links` | `open`, `down` or `unused`. |
        | `pinyon.type` | `pinyon.peer_port.connections` | `pending`, `peer` (TCP) or `grpc`. |

        The metric tag `pinyon.result` gives the outcome of a request. For example, `done` means that a request for
        several keys succeeded, and `answered` means that a call to another member received a reply.

        | Instrument | Kind | Unit | Description |
        |---|---|---|---|

        """;

    private const string Traces = """

        ## Traces

        A node publishes its traces through a .NET activity source named `Pinyon`. Each cache request is an activity (a
        span). Each call to another member is a child activity of kind client, and the receiving member continues the
        trace with an activity of kind server. Calls between nodes carry a `traceparent` only when tracing is enabled on
        the calling node. `tracestate` is not propagated.

        ```csharp
        builder.Services.AddPinyon(options => options.Name = "node1");
        // With OpenTelemetry: metrics.AddMeter("Pinyon"), tracing.AddSource("Pinyon")
        ```

        ## Events

        A node logs the events in the following table under the log category `Pinyon.PinyonNode`. The event IDs are
        stable, so log filters and alerts can rely on them.

        | ID | Name | Level | Message |
        |---|---|---|---|

        """;

    public static string Write(IEnumerable<Instrument> instruments) =>
        Metrics + Lines(instruments.OrderBy(instrument => instrument.Name, StringComparer.Ordinal).Select(RowOf))
            + Traces + Lines(Events().OrderBy(row => row.Id).Select(row => row.Text));

    private static string RowOf(Instrument instrument) =>
        $"| `{instrument.Name}` | {KindOf(instrument)} | {instrument.Unit} | {instrument.Description} |";

    private static string KindOf(Instrument instrument) => instrument switch
    {
        Histogram<double> => "histogram",
        ObservableCounter<long> => "counter",
        ObservableUpDownCounter<long> => "up-down counter",
        _ => throw new ArgumentException($"{instrument.Name} has an unsupported instrument type.", nameof(instrument)),
    };

    private static IEnumerable<(int Id, string Text)> Events() =>
        from method in typeof(NodeLog).GetMethods(BindingFlags.Static | BindingFlags.Public)
        let message = method.GetCustomAttribute<LoggerMessageAttribute>()
        where message is not null
        select (message.EventId,
            $"| {message.EventId} | {method.Name} | {message.Level} | {message.Message} |");

    private static string Lines(IEnumerable<string> rows) => string.Concat(rows.Select(row => row + "\n"));
}
