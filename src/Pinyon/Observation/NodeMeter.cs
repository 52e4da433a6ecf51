using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Pinyon.Observation;

/// <summary>
/// Records a node's request durations as histograms, and creates the activities for distributed tracing.
/// </summary>
/// <remarks>
/// While no listener is attached, nothing is measured, and a request costs only two comparisons. The node's counters
/// are published separately by <see cref="NodeInstruments"/>.
/// </remarks>
internal sealed class NodeMeter : IDisposable
{
    /// <summary>The name of both the meter and the activity source.</summary>
    public const string Name = "Pinyon";

    private static readonly ActivitySource Activities = new(Name);

    // Histogram bucket boundaries in seconds, from a local hit (1 microsecond) to a load that reaches its timeout (10
    // s).
    private static readonly InstrumentAdvice<double> Boundaries = new()
    {
        HistogramBucketBoundaries =
        [
            0.000_001, 0.000_005, 0.000_01, 0.000_05, 0.000_1, 0.000_25, 0.000_5,
            0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
        ],
    };

    private readonly Meter _meter;
    private readonly bool _isOwner;
    private readonly Histogram<double> _requests;
    private readonly Histogram<double> _calls;
    private readonly Histogram<double> _answers;
    private readonly string _node;
    private readonly TimeProvider _time;

    /// <summary>Creates the duration histograms for one node.</summary>
    /// <param name="factory">Creates the meter. If null, this instance creates its own meter and disposes it.</param>
    /// <param name="node">The node's name, which every measurement carries as the <c>pinyon.node</c> tag.</param>
    /// <param name="time">The time provider for measuring durations.</param>
    public NodeMeter(IMeterFactory? factory, string node, TimeProvider time)
    {
        _node = node;
        _time = time;
        _isOwner = factory is null;
        _meter = factory?.Create(new MeterOptions(Name)) ?? new Meter(Name);
        _requests = Duration("pinyon.request.duration", "Duration of cache requests from this node's callers.");
        _calls = Duration(
            "pinyon.peer.call.duration", "Duration of calls to other members, from sending to receiving the reply.");
        _answers = Duration(
            "pinyon.peer.request.duration", "Time that this node takes to handle requests from other members.");
    }

    /// <summary>
    /// Whether a metrics or tracing listener is attached, so that calls to other members must be measured.
    /// </summary>
    public bool WatchesCalls => _calls.Enabled || Activities.HasListeners();

    /// <summary>Starts measuring and tracing a cache request from a caller of this node.</summary>
    /// <returns>
    /// The measurement, which must be disposed when the request completes, or null if no listener is attached.
    /// </returns>
    public RequestWatch? Request(string operation, string group)
    {
        if (!_requests.Enabled && !Activities.HasListeners()) return null;
        Activity? activity = Activities.StartActivity($"{operation} {group}");
        return Watch(_requests, activity, operation, ("pinyon.group", group));
    }

    /// <inheritdoc cref="Request(string, string)"/>
    public RequestWatch? Request<T>(T operation, string group, string suffix = "")
        where T : struct, Enum =>
        _requests.Enabled || Activities.HasListeners()
            ? Request(SnakeCase<T>.Of(operation) + suffix, group)
            : null;

    /// <summary>Starts measuring and tracing an outgoing call to another member.</summary>
    /// <returns>
    /// The measurement, which must be disposed when the call completes, or null if no listener is attached.
    /// </returns>
    public RequestWatch? Call<T>(T operation, string member)
        where T : struct, Enum
    {
        if (!WatchesCalls) return null;
        string name = SnakeCase<T>.Of(operation);
        Activity? activity = Activities.StartActivity($"{name} at {member}", ActivityKind.Client);
        return Watch(_calls, activity, name, ("pinyon.member", member));
    }

    /// <summary>Starts measuring and tracing an incoming request from another member.</summary>
    /// <param name="operation">The requested operation.</param>
    /// <param name="group">The name of the cache group.</param>
    /// <param name="trace">The sender's W3C <c>traceparent</c>, or null if the request is not traced.</param>
    /// <returns>
    /// The measurement, which must be disposed when the request completes, or null if no listener is attached.
    /// </returns>
    public RequestWatch? Answer<T>(T operation, string group, string? trace)
        where T : struct, Enum
    {
        if (!_answers.Enabled && (trace is null || !Activities.HasListeners())) return null;
        string name = SnakeCase<T>.Of(operation);
        Activity? activity = ActivityContext.TryParse(trace, null, isRemote: true, out ActivityContext sender)
            ? Activities.StartActivity($"{name} {group}", ActivityKind.Server, sender)
            : null;
        return Watch(_answers, activity, name, ("pinyon.group", group));
    }

    /// <summary>Publishes the statistics of <paramref name="node"/> as observable instruments on this meter.</summary>
    public NodeInstruments Observe(IObservedNode node) => new(_meter, _node, new NodeReadings(node, _time));

    public void Dispose()
    {
        if (_isOwner) _meter.Dispose();
    }

    private Histogram<double> Duration(string name, string description) =>
        _meter.CreateHistogram(name, unit: "s", description, tags: null, Boundaries);

    private RequestWatch Watch(
        Histogram<double> duration, Activity? activity, string operation, (string Key, string Value) subject)
    {
        TagList tags = new()
        {
            { "pinyon.node", _node },
            { subject.Key, subject.Value },
            { "pinyon.operation", operation },
        };
        return new RequestWatch(duration, activity, tags, _time);
    }
}
