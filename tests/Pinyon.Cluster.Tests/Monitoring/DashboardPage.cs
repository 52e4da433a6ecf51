using Microsoft.Playwright;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>What a user does on the dashboard.</summary>
internal static class DashboardPage
{
    public static async Task EnterAsync(this ILocator field, string text)
    {
        await field.FillAsync(text);
        await field.PressAsync("Enter");
    }

    public static async Task LookUpAsync(this IPage page, string group, string key)
    {
        await page.Locator("#group").SelectOptionAsync(group);
        await page.Locator("#key").EnterAsync(key);
    }

    public static ILocator GetButton(this IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name });
}
