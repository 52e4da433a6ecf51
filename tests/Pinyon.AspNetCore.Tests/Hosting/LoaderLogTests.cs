namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests that a loader's exception reaches the application's log.</summary>
public sealed class LoaderLogTests
{
    [Fact]
    public async Task A_loader_that_keeps_throwing_is_logged_once_with_its_exception()
    {
        var error = new IOException("The database is down.");
        using var app = new Application(
            pinyon => pinyon.AddGroup("users", group => group.Loader = (_, _, _) => throw error));

        for (int i = 0; i < 10; i++)
        {
            await Should.ThrowAsync<CacheException>(
                app.Node.GetGroup("users").GetAsync($"{i}", TestContext.Current.CancellationToken).AsTask());
        }

        app.Exceptions.ShouldBe([error]);
        app.Log.Lines.ShouldContain(
            line => line.StartsWith("Warning: The loader of group users failed: The database is"));
    }
}
