using Reply = Pinyon.Tests.Loading.VirtualOrigin.Reply;

namespace Pinyon.Tests.Loading;

/// <summary>A tag removal affects only the loads whose results have the tag.</summary>
public sealed class TagsDuringLoadTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Removing_an_unrelated_tag_does_not_repeat_a_load(bool exists) =>
        VirtualOrigin.Run(3, _ => { }, async origin =>
        {
            origin.Latency = _ => 300;
            origin.Respond = (_, _) =>
                (exists ? ScriptedLoader.Text("nut") : LoadResult.NotFound) with { Tags = ["tree"] };
            List<Task<Reply>> replies = [];

            for (int round = 0; round < 10; round++)
            {
                for (int caller = 0; caller < 30; caller++) replies.Add(origin.GetAsync($"{caller % 5}", caller));
                await origin.PassAsync(100);
                await origin[round].RemoveByTagAsync("other");
            }

            (await Task.WhenAll(replies)).ShouldAllBe(reply => reply.Text == (exists ? "nut" : "NotFound"));
            origin.Requests.ShouldBe(5);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Callers_that_arrive_after_a_matching_tag_removal_load_again(bool exists) =>
        VirtualOrigin.Run(3, _ => { }, async origin =>
        {
            origin.Respond = (_, _) =>
                (exists ? ScriptedLoader.Text("old") : LoadResult.NotFound) with { Tags = ["tree"] };
            Task<Reply> before = origin.GetAsync("pine");
            await origin.PassAsync(50);
            origin.Respond = (_, _) => ScriptedLoader.Text("new") with { Tags = ["tree"] };
            await origin[1].RemoveByTagAsync("tree");

            Task<Reply[]> after = Task.WhenAll(Enumerable.Range(0, 6).Select(node => origin.GetAsync("pine", node)));
            while (!after.IsCompleted)
            {
                // Further removals neither hide the first one nor starve the callers.
                await origin.PassAsync(30);
                await origin[2].RemoveByTagAsync("tree");
            }

            (await before).Text.ShouldBe(exists ? "old" : "NotFound");
            (await after).ShouldAllBe(reply => reply.Text == "new");
            origin.Requests.ShouldBe(2);
            (await origin[0].GetIfPresentAsync("pine")).ShouldBeNull();
        });
}
