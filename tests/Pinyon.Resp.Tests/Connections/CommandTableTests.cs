using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Connections;

public sealed class CommandTableTests
{
    private const string Unsupported = "Pinyon does not support this Redis command";

    private static readonly CommandTable Table =
        new([("test", [Row("get", 2), Row("client|id", 2), Row("command", -1), Row("command|count", 2)])]);

    [Theory]
    [InlineData("gEt k", "get")]
    [InlineData("CLIENT Id", "client|id")]
    [InlineData("client help", "client|help")]
    [InlineData("command", "command")]
    [InlineData("command count", "command|count")]
    [InlineData("get", "ERR wrong number of arguments for 'get' command")]
    [InlineData("client", "ERR wrong number of arguments for 'client' command")]
    [InlineData("client id 1", "ERR wrong number of arguments for 'client|id' command")]
    [InlineData("client|id", "ERR unknown command 'client|id', with args beginning with: ")]
    [InlineData("gut a b", "ERR unknown command 'gut', with args beginning with: 'a' 'b' ")]
    [InlineData("BLPOP a 0", $"ERR unknown command 'BLPOP': {Unsupported}")]
    [InlineData("HTTL a", $"ERR unknown command 'HTTL': {Unsupported}")]
    [InlineData("client foo", "ERR unknown subcommand 'foo'. Try CLIENT HELP.")]
    [InlineData("client pause", $"ERR unknown subcommand 'pause': {Unsupported}. Try CLIENT HELP.")]
    public void A_command_resolves_to_its_table_row_or_to_an_error(string command, string expected)
    {
        new CommandParser().Parse(TestClient.Encode(command), out CommandArguments arguments, out _);

        (Table.Resolve(arguments, out string? error)?.Name ?? error).ShouldBe(expected);
    }

    [Fact]
    public void Every_command_is_also_found_by_its_upper_case_name()
    {
        foreach (Command row in RespServerFactory.Commands.All)
        {
            RespServerFactory.Commands.Find(Encoding.ASCII.GetBytes(row.Name.ToUpperInvariant())).ShouldBeSameAs(row);
        }
    }

    private static SessionCommand Row(string name, int arity) =>
        new(name, arity, CommandFlags.None, "A test.", (_, _, reply) => reply.WriteOk());
}
