using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Runs <c>--check</c> with URLs and connection strings against real database servers.</summary>
[Trait("Tier", "integration")]
public sealed class DatabaseConnectionTests(DatabaseConnectionTests.Servers servers)
    : IClassFixture<DatabaseConnectionTests.Servers>, IDisposable
{
    private const string Login = $"jay:{TestDatabase.Password}";
    private const string Postgres = $"postgres://{Login}@127.0.0.1:$PORT/shop";
    private const string MySql = $"mysql://{Login}@127.0.0.1:$PORT/shop";
    private const string Settings = $"Host=127.0.0.1;Port=$PORT;Database=shop;User ID=jay;Pwd={TestDatabase.Password}";
    private const string Loaded = "ok      g: The key 'Tom' has 3 bytes.";

    private readonly TestMachine _machine = new TestMachine().WithFile("other.pem", CreateAuthority());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData("postgres", $"{Postgres}?sslmode=require&sslrootcert=$CA")]
    [InlineData("postgres", $"{Postgres}?sslrootcert=$CA")]
    [InlineData("postgres", $"{Postgres}?sslrootcert=$CA&sslmode=disable")]
    [InlineData("postgres", $"{Settings};SSL Mode=Require;Root Certificate=$CA")]
    [InlineData("mysql", $"{MySql}?ssl-ca=$CA")]
    [InlineData("mysql", $"{MySql}?ssl-mode=REQUIRED&ssl-ca=$CA")]
    [InlineData("mysql", $"{MySql}?ssl-mode=VERIFY_CA&ssl-ca=$CA")]
    [InlineData("mysql", $"{Settings};SslMode=None;CACertificateFile=$CA")]
    [InlineData("mariadb", $"{MySql}?ssl-ca=$CA")]
    [InlineData("mariadb", $"mysql://{Login}@localhost:$PORT/shop?ssl-mode=VERIFY_IDENTITY&ssl-ca=$CA")]
    public async Task A_named_CA_admits_only_its_own_servers(string kind, string connection)
    {
        string other = connection.Replace("$CA", Path.Combine(_machine.Directory, "other.pem"));

        (await CheckAsync(kind, other)).ShouldMatch("FAILED .*TLS");
        (await CheckAsync(kind, connection.Replace("$CA", "missing.pem"))).ShouldContain("FAILED");
        (await CheckAsync(kind, connection)).ShouldContain(Loaded);
    }

    [Theory]
    [InlineData("postgres", $"{Postgres}?sslmode=verify-full&sslrootcert=$CA")]
    [InlineData("postgres", $"postgres://{Login}@localhost:$PORT/shop?sslrootcert=system")]
    [InlineData("mariadb", $"{MySql}?ssl-mode=VERIFY_IDENTITY&ssl-ca=$CA")]
    public async Task A_certificate_for_another_host_or_of_no_system_CA_is_refused(string kind, string connection) =>
        (await CheckAsync(kind, connection)).ShouldMatch("FAILED .*TLS");

    [Theory]
    [InlineData("", "ok ")]
    [InlineData("&ssl-ca=other.pem", "FAILED ")]
    public async Task A_named_CA_replaces_the_CAs_of_the_system_in_MySQL(string authority, string result)
    {
        TestDatabase server = await servers.GetAsync("mysql");
        await using var check = RunningProcess.Start("env", [
            "--chdir", _machine.Directory, $"SSL_CERT_FILE={server.CaFile}",
            $"SHOP={Expand($"{MySql}?ssl-mode=VERIFY_CA{authority}", server)}",
            .. ServerNode.Command, "--check", "--groups", "g=mysql;connection-env=SHOP;query=SELECT @key",
        ]);

        await check.ExitAsync(Cancellation);

        check.Output.ShouldMatch($"{result} *g:");
    }

    [Theory]
    [InlineData("require", "other.pem", "FAILED ")]
    [InlineData("require", "$CA", "ok ")]
    [InlineData("disable", "other.pem", "ok ")]
    public async Task The_CA_in_PGSSLROOTCERT_is_checked_if_TLS_is_required(string mode, string file, string result)
    {
        TestDatabase server = await servers.GetAsync("postgres");
        await using var check = RunningProcess.Start("env", [
            "--chdir", _machine.Directory, $"PGSSLROOTCERT={Expand(file, server)}",
            $"SHOP={Expand($"{Postgres}?sslmode={mode}", server)}",
            .. ServerNode.Command, "--check", "--groups", "g=postgres;connection-env=SHOP;query=SELECT @key",
        ]);

        await check.ExitAsync(Cancellation);

        check.Output.ShouldMatch($"{result} *g:");
    }

    [Theory]
    [InlineData($"postgres://{Login}@/shop?host=$SOCKET&port=$PORT")]
    [InlineData($"postgres://{Login}@$ENCODED_SOCKET:$PORT/shop")]
    [InlineData($"postgres://{Login}@:$PORT/shop?hostaddr=127.0.0.1")]
    [InlineData($"postgres://{Login}@127.0.0.1:$CLOSED,127.0.0.1:$PORT/shop")]
    [InlineData($"postgres://{Login}@[::1]:$CLOSED,localhost:$PORT/shop?target_session_attrs=read-write")]
    [InlineData($"postgres://{Login}@/shop?host=127.0.0.1,$FOLDER&port=$CLOSED,$PORT&load_balance_hosts=random")]
    [InlineData($"postgres://{Login}@:$PORT/shop?host=$SOCKET&target_session_attrs=read-write")]
    [InlineData($"postgresql://?host=127.0.0.1&port=$PORT&dbname=shop&user=jay&password={TestDatabase.Password}")]
    [InlineData("postgres://ann:a?b#c:d&e=f@127.0.0.1:$PORT/shop")]
    [InlineData($"{Postgres}?target_session_attrs=primary")]
    [InlineData($"{Postgres}?target_session_attrs=prefer-standby")]
    [InlineData($"{Postgres}?target_session_attrs=any&load_balance_hosts=disable")]
    [InlineData($"{Postgres}?keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3")]
    [InlineData($"{Postgres}?tcp_user_timeout=9000&connect_timeout=20&fallback_application_name=a")]
    [InlineData($"{Postgres}?gssencmode=disable&krbsrvname=a&gssdelegation=0&sslcompression=0&sslsni=1")]
    [InlineData($"{Postgres}?ssl=true&channel_binding=require&require_auth=scram-sha-256&sslcertmode=allow")]
    [InlineData($"{Postgres}?require_auth=!password,!md5,!none")]
    [InlineData($"{Postgres}?sslmode=require&sslnegotiation=direct&sslpassword=unused")]
    [InlineData($"{Postgres}?requiressl=1&min_protocol_version=3.0&max_protocol_version=latest")]
    [InlineData($"{Postgres}?client_encoding=auto&options=-c%20search_path%3Dpublic&application_name=a%20b")]
    [InlineData($"{Postgres}?client_encoding=UTF8&sslmode=verify-ca&sslrootcert=$CA")]
    public async Task A_URL_that_works_in_psql_works(string url)
    {
        (await RunPsqlAsync(url, "SELECT 1")).ShouldBe(0);

        (await CheckAsync("postgres", url)).ShouldContain(Loaded);
    }

    [Theory]
    [InlineData($"{Postgres}?target_session_attrs=standby")]
    [InlineData($"{Postgres}?require_auth=md5")]
    [InlineData($"{Postgres}?require_auth=!scram-sha-256")]
    [InlineData($"{Postgres}?sslmode=disable&channel_binding=require")]
    public async Task A_requirement_that_stops_psql_stops_the_load(string url)
    {
        (await RunPsqlAsync(url, "SELECT 1")).ShouldBe(2);

        (await CheckAsync("postgres", url)).ShouldContain("FAILED");
    }

    [Fact]
    public async Task A_socket_on_which_TLS_is_required_fails_with_the_parameters_name() =>
        (await CheckAsync("postgres", $"{Postgres}?host=$SOCKET&sslmode=require")).ShouldMatch("FAILED .*sslmode");

    [Fact]
    public async Task A_given_connect_timeout_replaces_the_default()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();

        string result = await CheckAsync("postgres", $"postgres://{silent.LocalEndpoint}/shop?connect_timeout=1");

        result.ShouldContain("within 1 s");
    }

    [Fact]
    public async Task The_guides_commands_wait_until_a_lagging_standby_has_the_commit()
    {
        string page = await File.ReadAllTextAsync(
            Path.Combine(GeneratedPage.Root(), "docs", "server", "files-and-sql.md"), Cancellation);
        string recipe = page.Split("```sh\n")[1].Split("```")[0];
        TestDatabase primary = await servers.GetAsync("postgres");
        int port = Ports.Next();
        string script = $"""
            PATH={TestDatabase.Postgres18}/bin:$PATH
            PRIMARY={Expand(Postgres, primary)} STANDBY=postgres://{Login}@127.0.0.1:{port}/shop
            pg_basebackup -d $PRIMARY -D standby --write-recovery-conf --checkpoint fast --no-sync
            trap 'pg_ctl -D standby -m immediate stop' EXIT
            pg_ctl -D standby -l standby.log -o "-F -h 127.0.0.1 -p {port} -k '' --recovery-min-apply-delay=1s" start
            psql $PRIMARY -c "INSERT INTO t VALUES (7, 'late', 'replayed')"
            {recipe}
            psql $STANDBY -Atc "SELECT v FROM t WHERE k = 'late'"
            """;

        // PostgreSQL refuses to run as root.
        string[] user = Environment.IsPrivilegedProcess
            ? ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"]
            : [];
        await using var shell = RunningProcess.Start("env", ["-C", primary.Folder, .. user, "bash", "-ec", script]);

        (await shell.ExitAsync(Cancellation)).ShouldBe(0, shell.Output);
        shell.Output.ShouldContain("replayed");
    }

    private static string CreateAuthority()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        using X509Certificate2 certificate = request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
        return certificate.ExportCertificatePem();
    }

    private static string Expand(string connection, TestDatabase server) => connection
        .Replace("$PORT", $"{server.Port}")
        .Replace("$CLOSED", $"{Ports.Next()}")
        .Replace("$CA", server.CaFile)
        .Replace("$FOLDER", server.Folder)
        .Replace("$SOCKET", $"{server.Folder}/{Servers.SocketFolder}")
        .Replace("$ENCODED_SOCKET", Uri.EscapeDataString($"{server.Folder}/{Servers.SocketFolder}"));

    private async Task<int> RunPsqlAsync(string url, string sql) =>
        await Servers.RunPsqlAsync(Expand(url, await servers.GetAsync("postgres")), sql);

    private async Task<string> CheckAsync(string kind, string connection)
    {
        _machine.WithVariable("SHOP", Expand(connection, await servers.GetAsync(kind)));
        ServerOptions options = _machine.OptionsOf(
            "--groups", $"g={kind};connection-env=SHOP;check-key=Tom;query=SELECT v FROM t WHERE k = @key");
        await using var output = new StringWriter();
        await LoaderChecker.RunCheckCommandAsync(options, output, TimeProvider.System);
        output.ToString().ShouldNotContain(TestDatabase.Password);
        return output.ToString();
    }

    /// <summary>One server of each kind, started when a test first needs it.</summary>
    public sealed class Servers : IAsyncDisposable
    {
        /// <summary>The folder of PostgreSQL's socket, which has colons as in Cloud SQL.</summary>
        public const string SocketFolder = "project:region:Shop";

        private readonly Dictionary<string, TestDatabase> _all = [];

        public async ValueTask DisposeAsync()
        {
            foreach (TestDatabase database in _all.Values) await database.DisposeAsync();
        }

        internal static async Task<int> RunPsqlAsync(string url, string sql)
        {
            await using var psql = RunningProcess.Start($"{TestDatabase.Postgres18}/bin/psql", "-Xw", url, "-c", sql);
            return await psql.ExitAsync(Cancellation);
        }

        internal async Task<TestDatabase> GetAsync(string kind)
        {
            bool isNew = !_all.ContainsKey(kind);
            if (isNew)
            {
                _all[kind] = new TestDatabase(kind)
                {
                    PostgresFolder = kind is "postgres" ? TestDatabase.Postgres18 : null,
                    PostgresOptions = $"-k $PWD,$(mkdir {SocketFolder}; realpath {SocketFolder})",
                };
            }

            TestDatabase server = _all[kind];
            await server.StartAsync();
            if (isNew && kind is "postgres")
            {
                const string Create = "CREATE USER ann PASSWORD 'a?b#c:d&e=f'; GRANT SELECT ON t TO ann";
                (await RunPsqlAsync(Expand(Postgres, server), Create)).ShouldBe(0);
            }

            return server;
        }
    }
}
