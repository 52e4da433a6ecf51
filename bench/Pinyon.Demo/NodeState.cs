using System.Text.Json.Nodes;

namespace Pinyon.Demo;

/// <summary>The state of one node, as reported by its dashboard API.</summary>
/// <param name="Slots">The number of slots that the node owns.</param>
/// <param name="Products">The number of products that the node stores, as owner or replica.</param>
/// <param name="IsMigrating">Whether the node is importing or migrating slots.</param>
internal sealed record NodeState(int Slots, int Products, bool IsMigrating)
{
    public const int AllSlots = 16384;

    public static NodeState Parse(JsonNode state) => new(
        Find(state["owners"]!, (string)state["name"]!)?["spokes"]!.AsArray().Sum(count => (int)count!) ?? 0,
        (int)Find(state["groups"]!, "products")!["entries"]!,
        (int)state["migration"]!["importing"]! + (int)state["migration"]!["migrating"]! > 0);

    private static JsonNode? Find(JsonNode list, string name) =>
        list.AsArray().FirstOrDefault(item => (string?)item!["name"] == name);
}
