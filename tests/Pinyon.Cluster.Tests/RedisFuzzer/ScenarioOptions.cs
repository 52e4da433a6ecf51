namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Selects the commands of scenarios, and describes the servers that must answer them alike.</summary>
/// <param name="HasScripts">Whether most commands run inside scripts.</param>
/// <param name="HasSingleOwner">Whether Pinyon's databases have one owner, and are not sharded.</param>
/// <param name="IsRedis70">Whether Redis has version 7.0, and not a later one.</param>
internal sealed record ScenarioOptions(bool HasScripts, bool HasSingleOwner, bool IsRedis70);
