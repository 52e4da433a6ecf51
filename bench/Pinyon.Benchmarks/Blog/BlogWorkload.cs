using System.Diagnostics;
using System.Text.Json;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks.Blog;

/// <summary>
/// Sends seeded requests to a blog without tags or removals, and counts how many of the possible hits it gets. Each
/// request begins a transaction and loads its user, and its factory uses the same context.
/// </summary>
/// <remarks>A hit is possible if a fresh query gives the page that the previous request for its key has got.</remarks>
internal sealed class BlogWorkload(HybridCache cache, IDbContextFactory<BlogDatabase> databases)
{
    private const int PersonCount = 100;
    private const int TopicCount = 20;
    private const int ArticleCount = 200;
    private const double WriteShare = 0.05;

    private readonly Random _random = new(1);
    private readonly Dictionary<string, string> _previousPages = [];
    private readonly Dictionary<string, Counts> _counts = [];
    private int _lastNumber = ArticleCount;
    private int _commands;

    /// <summary>The readings of PostgreSQL's counters that no kind of page has been charged with yet.</summary>

    /// <summary>Creates the tables, sends the requests, and prints the counts by kind of page as JSON.</summary>
    public static async Task RunAsync(string postgres, int requests)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddPooledDbContextFactory<BlogDatabase>(options => options.UseNpgsql(postgres));
        builder.AddPinyon(options => options.MemoryBytes = 64 << 20)
            .Configure(options => options.JoinLocal = false)
            .AddHybridCache(options => options.DefaultEntryOptions = new() { Expiration = TimeSpan.FromHours(1) })
            .AddEntityFrameworkCore<BlogDatabase>();
        using IHost host = builder.Build();
        await host.StartAsync();

        var blog = ActivatorUtilities.CreateInstance<BlogWorkload>(host.Services);
        using ActivityListener commands = blog.CountCommands();
        await blog.FillAsync();
        for (int i = 0; i < requests; i++) await blog.ServeAsync();
        Console.WriteLine(JsonSerializer.Serialize(blog._counts, JsonSerializerOptions.Web));
    }

    private ActivityListener CountCommands()
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name is "Npgsql",
            Sample = (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = activity =>
            {
                if (activity.GetTagItem("db.query.text") is string) Interlocked.Increment(ref _commands);
            },
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }

    private async Task FillAsync()
    {
        await using BlogDatabase db = await databases.CreateDbContextAsync();
        await db.Database.EnsureCreatedAsync();
        db.AddRange(Enumerable.Range(1, PersonCount).Select(number => new Person { Name = $"person{number}" }));
        db.AddRange(Enumerable.Range(1, TopicCount).Select(number => new Topic { Name = $"topic{number}" }));
        await db.SaveChangesAsync();
        for (int number = 1; number <= ArticleCount; number++) await PublishAsync(db, number, Pick(PersonCount));
        await db.SaveChangesAsync();
        for (int i = 0; i < 3 * ArticleCount; i++)
        {
            db.Add(new Comment { ArticleId = Pick(ArticleCount), AuthorId = Pick(PersonCount), Text = $"{i}" });
        }

        await db.SaveChangesAsync();
    }

    private async Task ServeAsync()
    {
        await using BlogDatabase db = await databases.CreateDbContextAsync();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        Person user = (await db.People.FindAsync(Pick(PersonCount)))!;
        await (_random.NextDouble() < WriteShare ? WriteAsync(db, user) : ReadAsync(db));
        await transaction.CommitAsync();
    }

    private Task ReadAsync(BlogDatabase db) => _random.Next(100) switch
    {
        < 70 => CountAsync("Article", PickPopular(ArticleCount), id => BlogPages.RenderArticleAsync(db, $"slug{id}")),
        < 85 => CountAsync("Latest articles", PickPopular(5), page => BlogPages.RenderLatestAsync(db, page - 1)),
        < 93 => CountAsync("Feed of a tag", PickPopular(TopicCount), n => BlogPages.RenderTopicAsync(db, $"topic{n}")),
        _ => CountAsync(
            "Feed of an author", PickPopular(PersonCount), id => BlogPages.RenderAuthorAsync(db, $"person{id}")),
    };

    private async Task CountAsync(string kind, int number, Func<int, Task<string>> render)
    {
        string key = $"{kind}:{number}";
        bool isHit = true;
        int commandsBefore = _commands;
        string page = await cache.GetOrCreateAsync(key, async _ =>
        {
            isHit = false;
            return await render(number);
        });

        int queries = isHit ? 0 : _commands - commandsBefore;
        string fresh = await render(number);
        Counts counts = _counts.TryGetValue(kind, out Counts? known) ? known : _counts[kind] = new Counts();
        counts.Requests++;
        counts.Queries += queries;
        if (isHit) counts.Hits++;
        if (page != fresh) counts.Stale++;
        if (_previousPages.GetValueOrDefault(key) == fresh) counts.PossibleHits++;
        _previousPages[key] = fresh;
    }

    private async Task WriteAsync(BlogDatabase db, Person user)
    {
        int articleId = PickPopular(ArticleCount);
        int number = ++_lastNumber;
        switch (_random.Next(100))
        {
            case < 50:
                if (await db.Favorites.FindAsync(articleId, user.Id) is { } favorite) db.Remove(favorite);
                else db.Add(new Favorite { ArticleId = articleId, PersonId = user.Id });
                break;
            case < 78:
                db.Add(new Comment { ArticleId = articleId, AuthorId = user.Id, Text = $"{number}" });
                break;
            case < 82:
                db.RemoveRange(db.Comments.Where(comment => comment.AuthorId == user.Id).OrderBy(c => c.Id).Take(1));
                break;
            case < 90:
                (await db.Articles.FindAsync(articleId))!.Body = $"Text {number}";
                break;
            case < 96:
                await PublishAsync(db, number, user.Id);
                break;
            case < 98:
                user.Bio = $"Bio {number}";
                break;
            default:
                db.Add(new Person { Name = $"person{number}" });
                break;
        }

        await db.SaveChangesAsync();
    }

    private async Task PublishAsync(BlogDatabase db, int number, int authorId)
    {
        int[] topicIds = [PickPopular(TopicCount), PickPopular(TopicCount), Pick(TopicCount)];
        List<Topic> topics = await db.Topics.Where(topic => topicIds.Contains(topic.Id)).ToListAsync();
        db.Add(new Article { Slug = $"slug{number}", Body = $"Text {number}", AuthorId = authorId, Topics = topics });
    }

    private int Pick(int count) => _random.Next(1, count + 1);

    // Approximates Zipf's distribution with the exponent 1.
    private int PickPopular(int count) => (int)Math.Pow(count + 1, _random.NextDouble());

    private sealed class Counts
    {
        public int Requests { get; set; }

        public int PossibleHits { get; set; }

        public int Hits { get; set; }

        public int Stale { get; set; }

        /// <summary>The commands of the factories.</summary>
        public int Queries { get; set; }
    }
}
