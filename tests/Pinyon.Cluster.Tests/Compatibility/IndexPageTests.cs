namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>Runs the rows of the table of commands in the index of the five designs.</summary>
public sealed class IndexPageTests
{
    private static readonly string[] Lines =
        File.ReadAllLines(Path.Combine(RunScript.Root, "docs/designs/README.md"));

    /// <summary>The code in each row: the command that starts a node, a request, and its output.</summary>
    private static readonly string[][] Rows =
    [
        .. from line in Lines
           where line.StartsWith('|') && line.Contains("pinyon-server ")
           select line.Split('`').Where((_, position) => position % 2 == 1).ToArray(),
    ];

    public static TheoryData<string, string, string> Commands => [.. Rows.Select(row => (row[0], row[1], row[2]))];

    [Fact]
    public void The_table_has_one_row_for_each_design_and_every_server_command_of_the_page()
    {
        Rows.Length.ShouldBe(5);
        Lines.Count(line => line.Contains("pinyon-server -")).ShouldBe(5);
    }

    [Theory]
    [MemberData(nameof(Commands))]
    public Task The_command_starts_a_node_that_answers_the_request(string start, string request, string output) =>
        GuidePage.FromConsole($"""
            $ {(start.Contains("--peer ") ? "etcd >etcd.log 2>&1 &" : "")}
            $ {start} >node.log &
            $ until grep -q ' is ready: ' node.log || ! kill -0 $!; do sleep 0.1; done
            $ {request}
            {output}
            """.Replace("$ \n", "")).TypeAsync();
}
