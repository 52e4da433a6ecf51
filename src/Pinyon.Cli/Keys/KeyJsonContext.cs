using System.Text.Json.Serialization;
using Pinyon.Cli.Warm;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Keys;

/// <summary>The JSON that the key commands print. A result for one key has the same form as in the batch API.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(BatchGetOutcome))]
[JsonSerializable(typeof(BatchSetOutcome))]
[JsonSerializable(typeof(BatchDeleteOutcome))]
[JsonSerializable(typeof(ScannedKey))]
[JsonSerializable(typeof(Invalidation))]
[JsonSerializable(typeof(WarmSummary))]
internal sealed partial class KeyJsonContext : JsonSerializerContext;
