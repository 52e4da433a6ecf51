using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.S3;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>
/// Tests the settings of S3 origins. No test here may load a key, because that would search for credentials.
/// </summary>
public sealed class S3SettingsTests : IDisposable
{
    // With these options, AWS's variables and files are not read.
    private const string Store = ";region=eu-west-3;endpoint=http://store:9000/";

    private readonly TestMachine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData("shop", "eu-west-3", "https://shop.s3.eu-west-3.amazonaws.com")]
    [InlineData("shop.example", "eu-west-3", "https://s3.eu-west-3.amazonaws.com/shop.example")]
    [InlineData("Old_Shop", "us-east-1", "https://s3.us-east-1.amazonaws.com/Old_Shop")]
    [InlineData("shop", "cn-north-1", "https://shop.s3.cn-north-1.amazonaws.com.cn")]
    public void A_bucket_of_AWS_is_in_the_host_name_if_the_certificate_covers_it(
        string name, string region, string url) => new S3Bucket(name, region, Endpoint: null).Url.ShouldBe(url);

    [Theory]
    [InlineData("s3://shop/{key}", "a b/c+d%20松", "/shop/a%20b/c%2Bd%2520%E6%9D%BE")]
    [InlineData("S3://shop/c++/a%2Cb ä/{+key}@2", "k", "/shop/c%2B%2B/a%2Cb%20%C3%A4/k%402")]
    public void The_prefix_and_the_key_are_encoded_once(string origin, string key, string path) =>
        GetOptions(origin).Url.GetUrl(key)!.OriginalString.ShouldBe($"http://store:9000{path}");

    [Fact]
    public void A_signed_origin_has_credentials_and_bypasses_a_proxy_that_could_read_them()
    {
        HttpLoaderOptions options = GetOptions("s3://shop/{key}");

        (options.HasCredentials, options.AllowsProxy).ShouldBe((true, false));
    }

    [Theory]
    [InlineData("s3://shop" + Store, "from takes s3://BUCKET/")]
    [InlineData("s3://shop:9000/{key}" + Store, "from takes s3://BUCKET/")]
    [InlineData("s3://{key}/a" + Store, "from takes s3://BUCKET/")]
    [InlineData("s3://shop/{key}?versionId=1" + Store, "from takes s3://BUCKET/")]
    [InlineData("s3://shop/files/" + Store, "s3://BUCKET/PREFIX/{+key}")]
    [InlineData("s3://shop/{site}/{key}" + Store, "has {site}")]
    [InlineData("s3://shop/{key};region=EU West;endpoint=http://store", "region takes")]
    [InlineData("s3://shop/{key};region=auto;endpoint=store:9000", "endpoint takes")]
    [InlineData("s3://shop/{key};headers=Authorization: a" + Store, "cannot have Authorization")]
    [InlineData("https://shop/{key};region=eu-west-3", "region needs an s3:// URL")]
    [InlineData("https://shop/{key};endpoint=http://store", "endpoint needs an s3:// URL")]
    public void A_mistake_gets_one_error(string origin, string error) =>
        _machine.ErrorsOf("--groups", $"g={origin}").ShouldHaveSingleItem().ShouldContain(error);

    private HttpLoaderOptions GetOptions(string origin) =>
        _machine.OptionsOf("--groups", $"g={origin}{Store}").Groups.Single(group => group.HasOrigin).GetHttpOptions();
}
