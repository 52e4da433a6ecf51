using MySqlConnector;
using Npgsql;
using Pinyon.Server.Loaders.Sql;
using Pinyon.TestKit;

namespace Pinyon.Server.Tests.Loaders;

public sealed class DatabaseUrlTests
{
    /// <summary>The fragments of random texts, most of which mean something in a URL or a connection string.</summary>
    private static readonly string[] Fragments =
        [.. ": @ / ? # & = , ; % %41 + [ ] ' \" \\ 12 é 松 host= ;Port=1".Split(' '), " "];

    [Theory]
    [InlineData("service=shop")]
    [InlineData("hostaddr=127.0.0.1")]
    [InlineData("port=1,2")]
    [InlineData("port=many")]
    [InlineData("connect_timeout=9999")]
    [InlineData("replication=database")]
    [InlineData("requirepeer=postgres")]
    [InlineData("gssencmode=require")]
    [InlineData("gssdelegation=1")]
    [InlineData("sslmode=sometimes")]
    [InlineData("sslmode")]
    [InlineData("sslcrl=revoked.pem")]
    [InlineData("sslcrldir=revoked")]
    [InlineData("sslcertmode=disable")]
    [InlineData("sslsni=0")]
    [InlineData("sslkeylogfile=keys")]
    [InlineData("ssl_min_protocol_version=TLSv1.3")]
    [InlineData("ssl_max_protocol_version=TLSv1.2")]
    [InlineData("min_protocol_version=3.2")]
    [InlineData("scram_client_key=cone")]
    [InlineData("oauth_client_secret=cone")]
    public void The_error_for_an_unsupported_parameter_has_its_name_and_no_value(string parameter)
    {
        foreach (string start in (string[])["postgres://jay:cone@h/d?", "postgres://h/d?password=cone&"])
        {
            string error = SqlLoaderOptions.FindConnectionError(DatabaseKind.Postgres, start + parameter)!;

            error.ShouldContain($"'{parameter.Split('=')[0]}'");
            error.ShouldNotContain("cone");
        }
    }

    [Theory]
    [InlineData("postgres:///shop", "host=")]
    [InlineData("postgres://a,/shop", "host=")]
    [InlineData("postgres://h/shop?pgbouncer=true", "'pgbouncer'")]
    [InlineData("postgres://h/shop?target_session_attrs=best", "'target_session_attrs'")]
    [InlineData("mysql://h/shop?ssl-crl=revoked.pem", "'ssl-crl'")]
    [InlineData("mysql://h/shop?ssl-mode=sometimes", "'ssl-mode'")]
    [InlineData("postgres:///shop?host=a,/b:c:d&port=1,2", "'port'")]
    [InlineData("postgres://h/shop?require_auth=oauth", "'require_auth'")]
    [InlineData("mysql://a:1,b:2/shop", "'port'")]
    public void The_error_for_an_unusable_URL_names_the_parameter(string url, string name) =>
        SqlLoaderOptions.FindConnectionError(GetKind(url), url)!.ShouldContain(name);

    [Theory]
    [InlineData("host=h port=5432 user=jay password='c;one'", true)]
    [InlineData("dbname=shop host=h", true)]
    [InlineData("Options=-c search_path=a;Host=h;Password=a b=c", false)]
    [InlineData("Host=h; User ID=jay", false)]
    public void The_keyword_form_of_psql_is_refused_with_the_forms_that_work(string text, bool isRefused) =>
        (SqlLoaderOptions.FindConnectionError(DatabaseKind.Postgres, text) ?? "")
            .ShouldMatch(isRefused ? "use a URL or semicolons" : "^$");

    [Fact]
    public void Encoded_parts_reach_both_drivers_unchanged_and_set_nothing_else()
    {
        for (int seed = 0; seed < Tier.Size(500, 20_000); seed++)
        {
            var random = new Random(seed);
            string[] parts = [CreateText(random), CreateText(random), CreateText(random)];
            string[] encoded = Array.ConvertAll(parts, Uri.EscapeDataString);
            string rest = seed % 2 == 0
                ? $"{encoded[0]}:{encoded[1]}@h:7/{encoded[2]}"
                : $"x:y@z/w?user={encoded[0]}&password={encoded[1]}&dbname={encoded[2]}&host=h&port=7";
            NpgsqlConnectionStringBuilder postgres = [];
            MySqlConnectionStringBuilder mySql = [];

            DatabaseUrl.Apply($"postgres://{rest}", DatabaseKind.Postgres, postgres);
            DatabaseUrl.Apply($"mysql://{rest}", DatabaseKind.MySql, mySql);

            // The drivers parse their own connection strings again.
            postgres = new(postgres.ConnectionString);
            mySql = new(mySql.ConnectionString);
            new[] { postgres.Username, postgres.Password, postgres.Database }.ShouldBe(parts, $"seed {seed}");
            new[] { mySql.UserID, mySql.Password, mySql.Database }.ShouldBe(parts, $"seed {seed}");
            (postgres.Host, postgres.Port, postgres.Count).ShouldBe(("h", 7, 5), $"seed {seed}");
            (mySql.Server, mySql.Port, mySql.Count).ShouldBe(("h", 7u, 5), $"seed {seed}");
        }
    }

    [Theory]
    [InlineData("postgres://jay:{0}@h/d?sslcrl=a")]
    [InlineData("postgres://h/d?password={0}&sslcrl=a")]
    [InlineData("mysql://jay:{0}@h?ssl-crl=a")]
    public void No_error_has_a_piece_of_a_password_that_was_not_encoded(string format)
    {
        for (int seed = 0; seed < Tier.Size(1_000, 50_000); seed++)
        {
            var random = new Random(seed);
            string password = string.Concat(random.GetItems([.. Fragments, .. Enumerable.Repeat("qq", 8)], 6));
            string url = string.Format(null, format, password);

            string? error = SqlLoaderOptions.FindConnectionError(GetKind(url), url);

            (error ?? "").ShouldNotContain("qq", Case.Insensitive, $"seed {seed}: {url}");
        }
    }

    private static DatabaseKind GetKind(string url) => DatabaseUrl.GetKind(url.Split(':')[0])!.Value;

    private static string CreateText(Random random) => string.Concat(random.GetItems(Fragments, random.Next(1, 6)));
}
