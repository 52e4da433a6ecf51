using System.Text.Json.Nodes;

namespace Pinyon.Demo;

/// <summary>What a node's dashboard shows of the node itself.</summary>
/// <param name="Slots">The slots that it owns.</param>
/// <param name="Products">The products that it keeps, as owner or replica.</param>
/// <param name="IsMoving">Whether slots are arriving or leaving.</param>
internal sealed record NodeState(int Slots, int Products, bool IsMoving)
{
    public const int AllSlots = 16384;

    public static NodeState Of(JsonNode state) => new(
        Find(state["owners"]!, (string)state["name"]!)?["spokes"]!.AsArray().Sum(count => (int)count!) ?? 0,
        (int)Find(state["groups"]!, "products")!["entries"]!,
        (int)state["handoff"]!["awaited"]! + (int)state["handoff"]!["leaving"]! > 0);

    private static JsonNode? Find(JsonNode list, string name) =>
        list.AsArray().FirstOrDefault(item => (string?)item!["name"] == name);
}
