using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>
/// Compares the texts from which origin stamps are computed with those of 0.3.0. An upgrade keeps the loaded entries of
/// an origin only if its text is the same.
/// </summary>
public sealed class OriginIdentityTests
{
    [Theory]
    [InlineData("postgres://jay:p%40ss@DB.Example/Shop", "Postgres db.example:5432/Shop//")]
    [InlineData("POSTGRESQL://jay@db:05433//my%20shop?", "Postgres db:5433/my shop//")]
    [InlineData("postgres://jay:100%@[0:0::1]:5433", "Postgres ::1:5433/jay//")]
    [InlineData("postgres://db?user=jay@azure", "Postgres db:5432/jay@azure//")]
    [InlineData("postgres://db:5433?application_name=a@b&Username=jay", "Postgres db:5433/jay//")]
    [InlineData("postgres://x:5433/shop?host=A,B&dbname=other", "Postgres A,B:5433/other//")]
    [InlineData("postgres://x/shop?host=/run/Sockets&port=7&sslmode=", "Postgres /run/Sockets:7/shop//")]
    [InlineData("postgres://db/shop?host=&search_path=a&options=-c%20b=c", "Postgres db:5432/shop/a/-c b=c")]
    [InlineData("postgres://db/shop?sslmode=require&sslrootcert=ca.pem&Timeout=9", "Postgres db:5432/shop//")]
    [InlineData("postgres://x/shop?host=a,b&load_balance_hosts=true", "Postgres a,b:5432/shop//")]
    [InlineData("mysql://jay:pw@DB/shop?ssl-mode=VERIFY_IDENTITY&ssl_ca=ca.pem", "MySql db:3306/shop")]
    [InlineData("mariadb://jay@db:3307?Database=shop&charset=utf8mb4&Server=other", "MySql other:3307/shop")]
    public void A_database_URL_keeps_its_identity(string url, string location)
    {
        string kind = location.Split(' ')[0].ToLowerInvariant();

        GetIdentity($$"""{"From": "{{kind}}", "Connection": "{{url}}", "Query": "SELECT @key"}""")
            .ShouldBe($"{location} {{+key}} (SELECT @key\n)");
    }

    [Theory]
    [InlineData("{a}:{b}", true)]
    [InlineData("{+a}:{b}", true)]
    [InlineData("{a}/{+b}", true)]
    [InlineData("{a}-{c}/v{+b}", true)]
    [InlineData("{a}:{+b}", false)]
    [InlineData("{+a}/{+b}", false)]
    [InlineData("{c}/{a}:{+b}", false)]
    public void A_key_template_keeps_its_identity_unless_it_splits_keys_differently(string keys, bool isKept)
    {
        string web = GetIdentity($$"""{"From": "http://h/{a}", "KeyTemplate": "{{keys}}"}""");
        string sql = GetIdentity($$"""{"From": "mysql://h/d", "KeyTemplate": "{{keys}}", "Query": "SELECT @a"}""");

        web.Contains($"{keys} http://h/", StringComparison.Ordinal).ShouldBe(isKept, web);
        (sql == $"MySql h:3306/d {keys} (SELECT @a\n)").ShouldBe(isKept, sql);
    }

    private static string GetIdentity(string group)
    {
        using var machine = new TestMachine();
        ServerOptions options = machine.OptionsOf("--groups", $"{{\"g\": {group}}}");
        using var groups = new ServerGroups(options, new FakeTimeProvider());
        return groups.All.Single(each => each.Name is "g").OriginVersion!;
    }
}
