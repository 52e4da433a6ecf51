using System.Globalization;
using Pinyon.Resp.Tests.Harness;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Compares the replies on one connection during one scenario.</summary>
internal sealed class ReplyComparer
{
    /// <summary>The time by which two servers can differ in rounding and in reading their clocks.</summary>
    private static readonly TimeSpan ClockTolerance = TimeSpan.FromMilliseconds(50);

    private readonly long _startedAt = TimeProvider.System.GetTimestamp();
    private readonly List<FuzzCommand> _queued = [];

    private TimeSpan TimeTolerance => TimeProvider.System.GetElapsedTime(_startedAt) + ClockTolerance;

    /// <summary>Returns the bytes of a reply, also of one that was assembled from several replies.</summary>
    public static string Encode(RespReply reply) => reply.Items.Count == 0
        ? reply.Raw
        : $"{reply.Type}{reply.Items.Count}\r\n{string.Concat(reply.Items.Select(Encode))}";

    /// <summary>Compares the replies to the connection's next command. Returns null if they agree.</summary>
    public Mismatch? Compare(FuzzCommand command, RespReply expected, RespReply actual)
    {
        if (command.Name is "MULTI" && !expected.IsError) _queued.Clear();
        if (expected.Raw is "+QUEUED\r\n") _queued.Add(command);
        if (Encode(expected) == Encode(actual)) return null;

        bool hasSameShape = expected.Type == actual.Type && expected.Items.Count == actual.Items.Count;
        bool isValue = expected is { IsError: false, IsNull: false, Type: not '+' } && !actual.IsNull;
        if (!hasSameShape || !isValue) return new Mismatch(command, expected, actual);
        if (command.Comparison is Comparison.Transaction)
        {
            return _queued.Select((queued, i) => Compare(queued, expected.Items[i], actual.Items[i]))
                .FirstOrDefault(mismatch => mismatch is not null);
        }

        return AreEquivalent(command, expected, actual) ? null : new Mismatch(command, expected, actual);
    }

    private static IEnumerable<string> Flatten(RespReply reply) =>
        reply.Items.Count == 0 ? [reply.Raw] : reply.Items.SelectMany(Flatten).Prepend($"{reply.Type}");

    private static bool HaveSameElements(RespReply expected, RespReply actual) =>
        Flatten(expected).Order(StringComparer.Ordinal)
            .SequenceEqual(Flatten(actual).Order(StringComparer.Ordinal), StringComparer.Ordinal);

    private static IEnumerable<string> GetPairs(RespReply map) =>
        map.Items.Chunk(2).Select(pair => pair[0].Raw + pair[1].Raw).Order(StringComparer.Ordinal);

    private static IEnumerable<char> GetTypes(RespReply reply) => Flatten(reply).Select(element => element[0]);

    private static IEnumerable<string> GetFixedProperties(RespReply hello) => hello.Items.Chunk(2)
        .Select(pair => pair[0].Text is "version" or "id" ? pair[0].Raw : pair[0].Raw + pair[1].Raw);

    private static double ParseDouble(RespReply reply) => double.Parse(reply.Text, CultureInfo.InvariantCulture);

    // The negative replies of TTL are not times.
    private static bool AreClose(RespReply expected, RespReply actual, double tolerance) =>
        Math.Min(expected.Integer, actual.Integer) >= 0 && Math.Abs(expected.Integer - actual.Integer) <= tolerance;

    private bool AreEquivalent(FuzzCommand command, RespReply expected, RespReply actual) => command.Comparison switch
    {
        Comparison.Unordered or Comparison.Scan => HaveSameElements(expected, actual),
        Comparison.UnorderedWithoutArguments => command.Arguments.Length == 1 && HaveSameElements(expected, actual),
        Comparison.UnorderedPairs => GetPairs(expected).SequenceEqual(GetPairs(actual), StringComparer.Ordinal),
        Comparison.SameSize => GetTypes(expected).SequenceEqual(GetTypes(actual)),
        Comparison.AnyString or Comparison.SameShape => true,
        Comparison.Number => ParseDouble(expected).Equals(ParseDouble(actual)),
        Comparison.Seconds => AreClose(expected, actual, Math.Ceiling(TimeTolerance.TotalSeconds)),
        Comparison.Milliseconds => AreClose(expected, actual, TimeTolerance.TotalMilliseconds),
        Comparison.ServerProperties =>
            GetFixedProperties(expected).SequenceEqual(GetFixedProperties(actual), StringComparer.Ordinal),
        _ => false,
    };
}
