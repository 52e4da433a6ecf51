using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Pinyon.Diagnostics;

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
    private readonly bool _ownsMeter;
    private readonly Histogram<double> _requestDuration;
    private readonly Histogram<double> _peerCallDuration;
    private readonly Histogram<double> _peerRequestDuration;
    private readonly Histogram<double> _loadDuration;
    private readonly string _nodeName;
    private readonly TimeProvider _time;

    /// <summary>Creates the duration histograms for one node.</summary>
    /// <param name="factory">Creates the meter. If null, this instance creates its own meter and disposes it.</param>
    /// <param name="node">The node's name, which every measurement carries as the <c>pinyon.node</c> tag.</param>
    /// <param name="time">The time provider for measuring durations.</param>
    public NodeMeter(IMeterFactory? factory, string node, TimeProvider time)
    {
        _nodeName = node;
        _time = time;
        _ownsMeter = factory is null;
        _meter = factory?.Create(new MeterOptions(Name)) ?? new Meter(Name);
        _requestDuration =
            CreateDurationHistogram("pinyon.request.duration", "Duration of cache requests from this node's callers.");
        _peerCallDuration = CreateDurationHistogram(
            "pinyon.peer.call.duration", "Duration of calls to other members, from sending to receiving the reply.");
        _peerRequestDuration = CreateDurationHistogram(
            "pinyon.peer.request.duration", "Time that this node takes to handle requests from other members.");
        _loadDuration = CreateDurationHistogram(
            "pinyon.load.duration", "Duration of this node's loads, without their time in the queue, by result.");
    }

    /// <summary>
    /// Whether a metrics or tracing listener is attached, so that calls to other members must be measured.
    /// </summary>
    public bool IsMeasuringPeerCalls => _peerCallDuration.Enabled || Activities.HasListeners();

    /// <summary>Whether a listener is attached to the durations or traces of requests.</summary>
    public bool IsMeasuringRequests => _requestDuration.Enabled || Activities.HasListeners();

    /// <summary>Whether the current request has an activity that its listener records.</summary>
    public static bool IsRequestRecorded =>
        Activities.HasListeners() && Activity.Current is { IsAllDataRequested: true, Source.Name: Name };

    /// <summary>Starts measuring and tracing a cache request from a caller of this node.</summary>
    /// <returns>
    /// The measurement, which must be disposed when the request completes, or null if no listener is attached.
    /// </returns>
    public RequestMeasurement? StartRequest(string operation, string group)
    {
        if (!IsMeasuringRequests) return null;
        Activity? activity = UntracedWork.IsCurrent ? null : Activities.StartActivity($"{operation} {group}");
        return StartMeasurement(_requestDuration, activity, operation, group);
    }

    /// <inheritdoc cref="StartRequest(string, string)"/>
    public RequestMeasurement? StartRequest<T>(T operation, string group, string suffix = "")
        where T : struct, Enum =>
        IsMeasuringRequests ? StartRequest(SnakeCase<T>.Of(operation) + suffix, group) : null;

    /// <summary>Starts measuring and tracing an outgoing call to another member.</summary>
    /// <param name="operation">The requested operation.</param>
    /// <param name="member">The name of the member.</param>
    /// <param name="isShared">Whether the call carries several requests, so that it belongs to no trace.</param>
    /// <returns>
    /// The measurement, which must be disposed when the call completes, or null if no listener is attached.
    /// </returns>
    public RequestMeasurement? StartPeerCall<T>(T operation, string member, bool isShared)
        where T : struct, Enum
    {
        if (!IsMeasuringPeerCalls) return null;
        string name = SnakeCase<T>.Of(operation);
        bool isTraced = !isShared && !UntracedWork.IsCurrent;
        Activity? activity = isTraced ? Activities.StartActivity($"{name} at {member}", ActivityKind.Client) : null;

        // Put the member's name only on the activity. Metric listeners keep a time series for each tag value until the
        // process exits, and every new pod has a new name.
        activity?.SetTag("pinyon.member", member);
        return StartMeasurement(_peerCallDuration, activity, name, group: null);
    }

    /// <summary>Starts measuring and tracing an incoming request from another member.</summary>
    /// <param name="operation">The requested operation.</param>
    /// <param name="group">The name of the cache group.</param>
    /// <param name="traceParent">The sender's W3C <c>traceparent</c>, or null if the request is not traced.</param>
    /// <returns>
    /// The measurement, which must be disposed when the request completes, or null if no listener is attached.
    /// </returns>
    public RequestMeasurement? StartPeerRequest<T>(T operation, string group, string? traceParent)
        where T : struct, Enum
    {
        if (!_peerRequestDuration.Enabled && (traceParent is null || !Activities.HasListeners())) return null;
        string name = SnakeCase<T>.Of(operation);
        Activity? activity = ActivityContext.TryParse(traceParent, null, isRemote: true, out ActivityContext sender)
            ? Activities.StartActivity($"{name} {group}", ActivityKind.Server, sender)
            : null;
        return StartMeasurement(_peerRequestDuration, activity, name, group);
    }

    /// <summary>Records the duration and the result of the load of one key.</summary>
    public void RecordLoad<T>(string group, T result, TimeSpan duration)
        where T : struct, Enum
    {
        if (!_loadDuration.Enabled) return;
        _loadDuration.Record(
            duration.TotalSeconds,
            new("pinyon.node", _nodeName),
            new("pinyon.group", group),
            new("pinyon.result", SnakeCase<T>.Of(result)));
    }

    /// <summary>Publishes the statistics of <paramref name="node"/> as observable instruments on this meter.</summary>
    public NodeInstruments CreateInstruments(INodeStatisticsSource node) =>
        new(_meter, _nodeName, new StatisticsSnapshotCache(node, _time));

    public void Dispose()
    {
        if (_ownsMeter) _meter.Dispose();
    }

    private Histogram<double> CreateDurationHistogram(string name, string description) =>
        _meter.CreateHistogram(name, unit: "s", description, tags: null, Boundaries);

    private RequestMeasurement? StartMeasurement(
        Histogram<double> duration, Activity? activity, string operation, string? group)
    {
        if (activity is null && !duration.Enabled) return null;
        TagList tags = new() { { "pinyon.node", _nodeName } };
        if (group is not null) tags.Add("pinyon.group", group);
        tags.Add("pinyon.operation", operation);
        return new RequestMeasurement(duration, activity, tags, _time);
    }
}
