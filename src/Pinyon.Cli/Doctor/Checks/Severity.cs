using System.Text.Json.Serialization;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>How serious a finding of <c>pinyon doctor</c> is, from least to most.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<Severity>))]
internal enum Severity
{
    /// <summary>A fact that is often intended. It does not affect the exit code.</summary>
    [JsonStringEnumMemberName("note")]
    Note,

    /// <summary>The cluster works, but is at risk or is in the middle of a change.</summary>
    [JsonStringEnumMemberName("warning")]
    Warning,

    /// <summary>Requests can fail or return stale values now.</summary>
    [JsonStringEnumMemberName("error")]
    Error,
}
