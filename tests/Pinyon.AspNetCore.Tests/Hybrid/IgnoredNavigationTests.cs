using System.Text.Json.Serialization;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that a hit may lack an ignored reference only if the referenced object is part of the hit.</summary>
public sealed class IgnoredNavigationTests
{
    [Fact]
    public void A_value_whose_ignored_navigation_was_loaded_reaches_every_caller_complete() => Trio.Run(async trio =>
    {
        foreach (PinyonHybridCache cache in trio.All)
        {
            Post post = await cache.GetOrCreateAsync(
                Trio.Key, _ => ValueTask.FromResult(new Post { Author = new() { Id = 7 } }));

            post.Author.ShouldNotBeNull().Id.ShouldBe(7);
        }
    });

    [Fact]
    public void Setting_a_value_with_an_ignored_collection_of_other_entities_names_the_member() =>
        Trio.Run(async trio =>
        {
            var post = new Post { Topic = new() };
            post.Topic.Posts = new HashSet<Post> { post, new() { Id = 2 } };

            var error = await Assert.ThrowsAsync<NotSupportedException>(() => trio.A.SetAsync(Trio.Key, post).AsTask());

            error.Message.ShouldContain("Topic.Posts");
        });

    [Fact]
    public void References_to_parents_and_siblings_within_the_value_do_not_prevent_caching() => Trio.Run(async trio =>
    {
        var topic = new Topic();
        Post[] posts = [new() { Id = 1, Topic = topic }, new() { Id = 2, Topic = topic }];
        topic.Posts = new HashSet<Post>(posts);

        await trio.A.SetAsync(Trio.Key, posts);

        (await trio.B.TryGetAsync<Post[]>(Trio.Key)).Value!.Select(post => post.Id).ShouldBe([1, 2]);
    });

    internal sealed class Post
    {
        public int Id { get; set; }

        public Topic? Topic { get; set; }

        [JsonIgnore]
        public Author? Author { get; set; }
    }

    internal sealed class Topic
    {
        public int Id { get; set; }

        [JsonIgnore]
        public ICollection<Post> Posts { get; set; } = new HashSet<Post>();
    }

    internal sealed class Author
    {
        public int Id { get; set; }
    }
}
