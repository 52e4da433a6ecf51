using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>Signing in to and out of the dashboard, with a server's tokens and with an application's cookie.</summary>
[Collection<OneBrowser>]
[Trait("Tier", "full")]
public sealed class DashboardSignInTests(Chromium chromium) : IAsyncDisposable
{
    private const string SecretKey = "session-of-ann";

    private readonly TokensFile _tokens = new();
    private readonly ServerNode _server = ServerNode.WithFreePorts("node1");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _tokens.Dispose();
    }

    [Fact]
    public async Task A_revoked_token_leaves_no_key_in_the_page_for_the_next_user()
    {
        string limited = await _tokens.AddAsync("shop:admin:carts");
        IPage page = await ShowSecretKeyAsync();

        _tokens.Revoke("ops");

        await Expect(page.GetByRole(AriaRole.Alert)).ToHaveTextAsync("The token is not valid.");
        await ShouldHaveNoSecretAsync(page);
        await page.Locator("#token").EnterAsync(limited);
        await Expect(page.Locator("#group option")).ToHaveTextAsync(["carts"]);
        await Expect(page.Locator("#scope")).ToContainTextAsync("1 member");
        await ShouldHaveNoSecretAsync(page);
    }

    [Fact]
    public async Task Signing_out_forgets_the_token_and_clears_even_a_paused_page()
    {
        IPage page = await ShowSecretKeyAsync();
        await page.SetViewportSizeAsync(320, 640);
        await Chromium.ShouldBeAccessibleAsync(page);
        await page.GetButton("Pause").ClickAsync();

        await page.GetButton("Sign out").ClickAsync();

        await Expect(page.Locator("#token")).ToBeVisibleAsync();
        await Expect(page.Locator("#problem")).ToBeEmptyAsync();
        await Expect(page.GetButton("Sign out")).ToBeHiddenAsync();
        await ShouldHaveNoSecretAsync(page);
        (await page.EvaluateAsync<int>("sessionStorage.length")).ShouldBe(0);
    }

    [Fact]
    public async Task An_application_signs_users_in_applies_its_policies_and_locks_the_page_when_the_session_ends()
    {
        await using WebNode web = CreateApplicationWithCookies();
        await web.StartAsync();
        await web.Group.SetAsync(SecretKey, new CacheValue("nut"u8.ToArray()), Cancellation);
        string site = $"{web.Client.BaseAddress}";

        // A viewer reaches the dashboard through the application's sign-in page, and cannot remove keys.
        IPage page = await chromium.OpenAsync($"{site}admin/cache");
        await page.GetByLabel("Roles").EnterAsync("viewer");
        await page.Locator("#largest-keys button").ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync($"{SecretKey} is cached");
        await Expect(page.Locator("#remove")).ToBeHiddenAsync();
        await Expect(page.GetButton("Sign out")).ToBeHiddenAsync();

        // The session ends, and the page returns to the sign-in page.
        await page.Context.ClearCookiesAsync();
        await page.GetByLabel("Roles").EnterAsync("viewer remover");
        await page.Locator("#largest-keys button").ClickAsync();
        await page.Locator("#remove").ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("It was deleted");
        (await web.Group.GetAsync(SecretKey, Cancellation)).ShouldBeNull();

        // A user without the role signs in in another tab.
        IPage otherTab = await page.Context.NewPageAsync();
        await otherTab.GotoAsync($"{site}Account/Login?ReturnUrl=/healthz/live");
        await otherTab.GetByLabel("Roles").EnterAsync("customer");
        await page.BringToFrontAsync();
        await Expect(page.Locator("body")).ToHaveTextAsync("Access denied");
    }

    private static WebNode CreateApplicationWithCookies()
    {
        var web = new WebNode(pinyon =>
        {
            pinyon.Services.AddDataProtection().UseEphemeralDataProtectionProvider();
            pinyon.Services.AddAuthentication().AddCookie();
            pinyon.Services.AddAuthorizationBuilder()
                .AddPolicy("operators", policy => policy.RequireRole("viewer"))
                .AddPolicy("admins", policy => policy.RequireRole("remover"));
        });
        web.App.MapPinyonDashboard("/admin/cache", removePolicy: "admins").RequireAuthorization("operators");
        web.App.MapGet("/Account/AccessDenied", () => "Access denied");
        web.App.MapGet("/Account/Login", () =>
            Results.Content("""<form method="post"><input name="roles" aria-label="Roles"></form>""", "text/html"));
        web.App.MapPost("/Account/Login", async context =>
        {
            IFormCollection form = await context.Request.ReadFormAsync(context.RequestAborted);
            IEnumerable<Claim> roles = $"{form["roles"]}".Split(' ').Select(role => new Claim(ClaimTypes.Role, role));

            // The cookie handler redirects to the ReturnUrl of the query.
            await context.SignInAsync(new ClaimsPrincipal(new ClaimsIdentity(roles, "form")));
        });
        return web;
    }

    private static async Task ShouldHaveNoSecretAsync(IPage page)
    {
        (await page.ContentAsync()).ShouldNotContain(SecretKey);
        (await page.Locator("#key").InputValueAsync()).ShouldBeEmpty();
    }

    /// <summary>Starts the server, signs in with the token "ops", and looks up <see cref="SecretKey"/>.</summary>
    private async Task<IPage> ShowSecretKeyAsync()
    {
        string token = await _tokens.AddAsync("ops:admin,write");
        await _server.StartAsync(
            "--memory", "64MB", "--tokens", _tokens.Path, "--insecure-peers", "--groups", "carts,secrets");
        using var client = new HttpClient { BaseAddress = _server.Http };
        client.DefaultRequestHeaders.Authorization = new("Bearer", token);
        await client.PutAsync($"v1/groups/secrets/keys/{SecretKey}", new StringContent("nut"), Cancellation);

        IPage page = await chromium.OpenAsync($"{_server.Http}ui/");
        await page.Locator("#token").EnterAsync(token);
        await page.Locator("#largest-keys button").ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync($"{SecretKey} is cached");
        return page;
    }
}
