namespace Pinyon.Resp.Tests.Collections;

/// <summary>Tests that a scan returns every member that exists throughout, however its collection changes.</summary>
public sealed class CollectionScanTests
{
    private static readonly string[] Kept = [.. Enumerable.Range(0, 50).Select(number => $"k{number}")];
    private static readonly string Others = string.Join(' ', Enumerable.Range(1_000_000, 2_000));

    [Theory]
    [InlineData("SREM s OTHERS;SADD s OTHERS", false)]
    [InlineData("SINTERSTORE s s kept;SADD s OTHERS", false)]
    [InlineData("SUNIONSTORE new s;RENAME new s", false)]
    [InlineData("SUNIONSTORE s s kept", true)]
    public void SSCAN_returns_every_remaining_member_when_the_set_is_rebuilt(string change, bool followsEachPage) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            string[] commands = change.Replace("OTHERS", Others, StringComparison.Ordinal).Split(';');
            await client.PipelineAsync($"SADD kept {string.Join(' ', Kept)}", "COPY kept s", $"SADD s {Others}");
            HashSet<string> missing = [.. Kept];
            string cursor = "0";
            for (int page = 0; page == 0 || cursor != "0"; page++)
            {
                page.ShouldBeLessThan(10);
                RespReply reply = await client.RequestAsync("SSCAN", "s", cursor, "COUNT", 700);
                cursor = reply.Items[0].Text;
                missing.ExceptWith(reply.Items[1].Items.Select(member => member.Text));
                if (page == 0 || followsEachPage) await client.PipelineAsync(commands);
            }

            missing.ShouldBeEmpty();
        });

    [Fact]
    public void SSCAN_ends_with_an_error_if_the_set_is_replaced_after_every_page() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            string cursor = "0";
            for (int page = 0; ; page++)
            {
                page.ShouldBeLessThan(12);
                await client.PipelineAsync("DEL s", $"SADD s {Others}");
                RespReply reply = await client.RequestAsync("SSCAN", "s", cursor);
                if (reply.ToString().Contains("replaced repeatedly", StringComparison.Ordinal)) break;
                cursor = reply.Items[0].Text;
            }
        });
}
