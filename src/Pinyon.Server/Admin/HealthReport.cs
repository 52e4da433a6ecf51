using System.Text.Json.Serialization;

namespace Pinyon.Server.Admin;

/// <summary>The answer to <c>/healthz</c>. What is null is left out.</summary>
/// <param name="Status">Always <c>ready</c>: a node that listens answers every key, also while slots move.</param>
/// <param name="Name">This node's name.</param>
/// <param name="Members">The number of members of the cluster.</param>
/// <param name="Ring">Fingerprint of the slot table, 16 hexadecimal digits; equal on members that agree.</param>
/// <param name="Problem">What an operator should look into; null: nothing.</param>
internal sealed record HealthReport(
    string Status,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Name = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] int? Members = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Ring = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Problem = null);
