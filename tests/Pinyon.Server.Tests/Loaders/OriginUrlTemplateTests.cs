using Pinyon.Server.Loaders;

namespace Pinyon.Server.Tests.Loaders;

public sealed class OriginUrlTemplateTests
{
    [Theory]
    [InlineData("a b", "http://h:1/x/a%20b.json")]
    [InlineData("a/b?c#d", "http://h:1/x/a%2Fb%3Fc%23d.json")]
    [InlineData("%2F", "http://h:1/x/%252F.json")]
    [InlineData("é", "http://h:1/x/%C3%A9.json")]
    [InlineData("@evil:2/y", "http://h:1/x/%40evil%3A2%2Fy.json")]
    public void Any_key_is_escaped_to_stay_within_one_path_segment(string key, string address) =>
        OriginUrlTemplate.TryParse("http://h:1/x/{key}.json")!.GetUrl(key)!.OriginalString.ShouldBe(address);

    [Theory]
    [InlineData("http://h/{+key}", "cats/tom ?#%2e.jpg", "http://h/cats/tom%20%3F%23%252e.jpg")]
    [InlineData("http://h/{+key}", "/evil/a", null)]
    [InlineData("http://h/{key}/{+key}", "a/b", "http://h/a%2Fb/a/b")]
    [InlineData("http://h/?q={a(id:{key}){b,c}}", "7", "http://h/?q=%7Ba(id:7)%7Bb,c%7D%7D")]
    [InlineData("http://h/?q={\"id\":{key}}", "7", "http://h/?q=%7B%22id%22:7%7D")]
    [InlineData("http://h/?q={key}{...a}", "7", "http://h/?q=7%7B...a%7D")]
    [InlineData("http://h/{key}%7B?w%7D", "7", "http://h/7%7B?w%7D")]
    [InlineData("http://h/a/../{key}?q={other}", "7", "http://h/a/../7?q=%7Bother%7D")]
    public void Only_the_plus_sign_keeps_slashes_and_the_rest_of_a_template_stays_as_written(
        string template, string key, string? address) =>
        (OriginUrlTemplate.TryParse(template)!.GetUrl(key)?.OriginalString).ShouldBe(address);

    [Theory]
    [InlineData("http://zürich.example:81/ü/{key}", "http://xn--zrich-kva.example:81/%C3%BC/7")]
    [InlineData("https://[::1]/{key}", "https://[::1]/7")]
    public void The_URL_of_any_host_is_ASCII_and_belongs_to_the_origin(string text, string address)
    {
        OriginUrlTemplate template = OriginUrlTemplate.TryParse(text)!;

        template.GetUrl("7")!.OriginalString.ShouldBe(address);
        template.IsSameOrigin(new Uri(address)).ShouldBeTrue();
        template.IsSameOrigin(new Uri(text)).ShouldBeTrue();
    }

    [Theory]
    [InlineData("{key}", ".")]
    [InlineData("{key}", "..")]
    [InlineData("{key}/y", "..")]
    [InlineData("{key}?y", ".")]
    [InlineData(".{key}", ".")]
    [InlineData("{key}%2e", ".")]
    [InlineData("{key}.json", "../y")]
    [InlineData("user-{key}", "a/../../y")]
    [InlineData("{key}", "..\\y")]
    [InlineData("{key}", "..;/y")]
    [InlineData("{key}", "%2e%2e%2fy")]
    [InlineData("{key}", "%25252e%25252e")]
    [InlineData("{key}", "..?")]
    [InlineData("{+key}", "a/../../y")]
    [InlineData("{+key}", "a/%2E%2e/y")]
    public void A_key_that_would_cause_path_traversal_yields_no_URL(string template, string key) =>
        OriginUrlTemplate.TryParse($"http://h/x/{template}")!.GetUrl(key).ShouldBeNull();

    [Theory]
    [InlineData("{key}", "...")]
    [InlineData("y?id={key}", ".")]
    [InlineData("y?id=/{key}", "..")]
    [InlineData("user-{key}.json", "..")]
    [InlineData("{key}.json", ".")]
    [InlineData(".{key}", "..")]
    public void Dots_that_cause_no_path_traversal_are_allowed_in_a_key(string template, string key) =>
        OriginUrlTemplate.TryParse($"http://h/x/{template}")!.GetUrl(key)!.OriginalString
            .ShouldBe($"http://h/x/{template.Replace("{key}", key, StringComparison.Ordinal)}");

    [Theory]
    [InlineData("")]
    [InlineData("{key}")]
    [InlineData("http://h/x")]
    [InlineData("http://{key}/x")]
    [InlineData("http://h{key}")]
    [InlineData("  http://h{key}")]
    [InlineData("http://h:{key}/")]
    [InlineData("http://h:1{key}/")]
    [InlineData("http://{key}@h/")]
    [InlineData("{key}://h/")]
    [InlineData("http://h?{key}")]
    [InlineData("http://user:word@h/{key}")]
    [InlineData("http://h/#{key}")]
    [InlineData("file:///etc/{key}")]
    [InlineData("http://h/{key}{?w,h}")]
    [InlineData("http://h/{key}{?w, h}")]
    [InlineData("http://h/{key}{?max-width}")]
    [InlineData("http://h/{key}{?page.size}")]
    [InlineData("http://h/{key}?a=1{&b}")]
    [InlineData("http://h/{key}{.format}")]
    [InlineData("http://h/{key}{/path*}")]
    [InlineData("http://h/{key}{;v}")]
    [InlineData("http://h/{key}{#part}")]
    [InlineData("http://h/{key:2}/{key}")]
    [InlineData("http://h/{key}/{key*}")]
    [InlineData("http://h/{key}/{+a,key}")]
    public void A_template_that_is_not_a_valid_origin_URL_is_refused(string text) =>
        OriginUrlTemplate.TryParse(text).ShouldBeNull();
}
