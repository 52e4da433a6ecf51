using Microsoft.EntityFrameworkCore;

namespace Pinyon.Benchmarks.Blog;

internal sealed class BlogDatabase(DbContextOptions<BlogDatabase> options) : DbContext(options)
{
    public DbSet<Person> People => Set<Person>();

    public DbSet<Article> Articles => Set<Article>();

    public DbSet<Topic> Topics => Set<Topic>();

    public DbSet<Favorite> Favorites => Set<Favorite>();

    public DbSet<Comment> Comments => Set<Comment>();
}

[Index(nameof(Name), IsUnique = true)]
internal sealed class Person
{
    public int Id { get; init; }

    public required string Name { get; init; }

    public string Bio { get; set; } = "";
}

[Index(nameof(Slug), IsUnique = true)]
internal sealed class Article
{
    public int Id { get; init; }

    public required string Slug { get; init; }

    public required string Body { get; set; }

    public int AuthorId { get; init; }

    public Person Author { get; init; } = null!;

    public List<Topic> Topics { get; init; } = [];

    public List<Favorite> Favorites { get; } = [];

    public List<Comment> Comments { get; } = [];
}

/// <summary>A tag of articles, named so that it is not confused with the tags of the cache.</summary>
[Index(nameof(Name), IsUnique = true)]
internal sealed class Topic
{
    public int Id { get; init; }

    public required string Name { get; init; }

    public List<Article> Articles { get; } = [];
}

[PrimaryKey(nameof(ArticleId), nameof(PersonId))]
internal sealed class Favorite
{
    public int ArticleId { get; init; }

    public int PersonId { get; init; }

    public Person Person { get; init; } = null!;
}

internal sealed class Comment
{
    public int Id { get; init; }

    public int ArticleId { get; init; }

    public int AuthorId { get; init; }

    public Person Author { get; init; } = null!;

    public required string Text { get; init; }
}
