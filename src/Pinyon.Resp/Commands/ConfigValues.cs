using System.Collections.Concurrent;

namespace Pinyon.Resp.Commands;

/// <summary>The values that clients have set for parameters without an effect. A feature of the server.</summary>
internal sealed class ConfigValues
{
    public ConcurrentDictionary<string, long> ByName { get; } = new(StringComparer.Ordinal);
}
