namespace Pinyon.Resp.Tests.Harness;

/// <summary>Checks transcripts, in which each line has the form <c>COMMAND => REPLY</c>.</summary>
internal static class Transcript
{
    /// <summary>
    /// Sends each command and compares its reply. An argument <c>""</c> is empty, and a reply that ends in <c>…</c> is
    /// a prefix.
    /// </summary>
    public static async Task ExpectAsync(this TestClient client, string transcript)
    {
        foreach (string line in transcript.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            string[] parts = line.Split("=>", 2, StringSplitOptions.TrimEntries);
            object[] command = [.. parts[0].Split(' ').Select(word => word is "\"\"" ? "" : word)];
            string reply = await client.CallAsync(command);
            if (parts[1].EndsWith('…')) reply.ShouldStartWith(parts[1][..^1], Case.Sensitive, line);
            else reply.ShouldBe(parts[1], line);
        }
    }

    /// <summary>
    /// Checks a transcript in each place where commands can run: on a single node, at other owners with replicas, at
    /// a single owner, and on snapshots, because the other members do not speak the Redis protocol.
    /// </summary>
    public static void ExpectEverywhere(string transcript)
    {
        RespCluster.Run(1, cluster => cluster.Connect().ExpectAsync(transcript));
        RespCluster.Run(
            3,
            cluster => cluster.Connect().ExpectAsync(transcript),
            pinyon => pinyon.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.ReplicaCount = 1));
        RespCluster.Run(
            2,
            cluster => cluster.Connect(cluster.Virtual.Nodes.First(node => node != cluster.GetSingleOwner()))
                .ExpectAsync(transcript),
            pinyon => pinyon.AddGroup(
                PinyonNodeOptions.DefaultGroup, group => group.Placement = GroupPlacement.SingleOwner));
        RespCluster.Run(1, async cluster =>
        {
            for (int i = 0; i < 3; i++) await cluster.Virtual.AddAsync();
            await cluster.Connect().ExpectAsync(transcript);
        });
    }
}
