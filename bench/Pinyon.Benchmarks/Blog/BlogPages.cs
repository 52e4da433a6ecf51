using Microsoft.EntityFrameworkCore;

namespace Pinyon.Benchmarks.Blog;

/// <summary>The queries of a blog, written as they would be without a cache.</summary>
internal static class BlogPages
{
    private const int PageSize = 10;

    public static async Task<string> RenderArticleAsync(BlogDatabase db, string slug)
    {
        Article article = await db.Articles.AsNoTracking()
            .Include(each => each.Author)
            .Include(each => each.Topics)
            .Include(each => each.Comments).ThenInclude(comment => comment.Author)
            .SingleAsync(each => each.Slug == slug);
        int favorites = await db.Favorites.CountAsync(favorite => favorite.ArticleId == article.Id);
        IEnumerable<string> comments = article.Comments.OrderBy(comment => comment.Id)
            .Select(comment => $"{comment.Author.Name} ({comment.Author.Bio}): {comment.Text}");
        return $"{article.Body} by {article.Author.Name} ({article.Author.Bio}), {favorites} favorites, "
            + $"{string.Join(' ', article.Topics.Select(topic => topic.Name).Order())}\n{string.Join('\n', comments)}";
    }

    public static Task<string> RenderLatestAsync(BlogDatabase db, int page) => RenderFeedAsync(db.Articles, page);

    public static Task<string> RenderTopicAsync(BlogDatabase db, string name) =>
        RenderFeedAsync(db.Articles.Where(article => article.Topics.Any(topic => topic.Name == name)), page: 0);

    public static Task<string> RenderAuthorAsync(BlogDatabase db, string name) =>
        RenderFeedAsync(db.Articles.Where(article => article.Author.Name == name), page: 0);

    private static async Task<string> RenderFeedAsync(IQueryable<Article> articles, int page)
    {
        var summaries = await articles.OrderByDescending(article => article.Id).Skip(page * PageSize).Take(PageSize)
            .Select(article => new
            {
                article.Slug,
                Author = article.Author.Name,
                Topics = article.Topics.Select(topic => topic.Name).ToList(),
                Favorites = article.Favorites.Count,
            })
            .ToListAsync();
        return string.Join('\n', summaries.Select(each =>
            $"{each.Slug} by {each.Author}, {each.Favorites} favorites, {string.Join(' ', each.Topics.Order())}"));
    }
}
