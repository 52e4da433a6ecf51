namespace Pinyon.TestKit.Processes;

/// <summary>A real database with the table <c>t</c>; a server is on loopback, with TLS and a password.</summary>
/// <param name="kind">sqlite, postgres, mariadb or mysql.</param>
internal sealed class TestDatabase(string kind) : IAsyncDisposable
{
    public const string Password = "cone-4711";

    /// <summary>The folder into which tests/setup.sh installs PostgreSQL 18.</summary>
    public const string Postgres18 = "/opt/pinyon-tests/postgresql-18";

    private const string MariaDb = "/usr/sbin/mariadbd";
    private const string MySql = "/opt/pinyon-tests/mysql-9/bin/mysqld";
    private const string PostgresVersions = "/usr/lib/postgresql";

    private const string Table = """
        CREATE TABLE t (id INT, k VARCHAR(40), v TEXT);
        INSERT INTO t VALUES (1, 'Tom', '630'), (2, 'empty', ''), (3, 'null', NULL), (4, '松 ''s', '松子');
        INSERT INTO t VALUES (5, 'twice', 'a'), (6, 'twice', 'b');
        """;

    private const string Certificate = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
        + "-subj /CN=localhost -keyout key -out cert";

    private readonly string _directory = Directory.CreateTempSubdirectory("pinyon-sql-").FullName;
    private RunningProcess? _process;

    public int Port { get; } = Ports.Next();

    /// <summary>Further command-line options of the PostgreSQL server.</summary>
    public string PostgresOptions { get; init; } = "";

    /// <summary>The installation of PostgreSQL, or null for that of the system.</summary>
    public string? PostgresFolder { get; init; }

    /// <summary>The host of a PostgreSQL server that is not on this machine's loopback address.</summary>
    public Hosts.Host? Host { get; init; }

    /// <summary>The connection string, or the file of SQLite.</summary>
    public string Connection => kind == "sqlite"
        ? Path.Combine(_directory, "db")
        : $"Host={Address};Port={Port};SslMode={(kind == "postgres" ? "Require" : "Required")};"
            + $"Database=shop;Username=jay;Password={Password}";

    /// <summary>The working directory of the server.</summary>
    public string Folder => _directory;

    /// <summary>The PEM file with which the server's certificate can be verified.</summary>
    public string CaFile => Path.Combine(_directory, kind == "mysql" ? "data/ca.pem" : "cert");

    private string Address => Host?.Address ?? "127.0.0.1";

    private static string[] SystemPostgres =>
        Directory.Exists(PostgresVersions) ? Directory.GetDirectories(PostgresVersions) : [];

    private string? Postgres => (PostgresFolder is null ? SystemPostgres : [PostgresFolder])
        .FirstOrDefault(folder => File.Exists($"{folder}/bin/postgres"));

    private string PostgresScript => $"""
        {Certificate}
        PATH={Postgres}/bin:$PATH
        initdb -D data -U jay -A scram-sha-256 --pwfile <(echo {Password}) -E UTF8 --no-locale --no-sync
        echo 'CREATE DATABASE shop' | postgres --single -F -D data postgres
        postgres --single -F -D data shop <table.sql
        echo 'host all all all scram-sha-256' >>data/pg_hba.conf
        exec postgres -F -D data -h {Address} -p {Port} -k '' -l --ssl-cert-file=../cert --ssl-key-file=../key \
            {PostgresOptions}
        """;

    private string MariaDbScript => $"""
        {Certificate}
        flags="--no-defaults --datadir=$PWD/data --tmpdir=$PWD --innodb-log-file-size=4M --debug-no-sync"
        mariadb-install-db $flags --skip-test-db --skip-name-resolve
        cat - table.sql >init.sql <<END
        SET NAMES utf8mb4;
        CREATE DATABASE shop CHARACTER SET utf8mb4;
        GRANT ALL ON *.* TO jay IDENTIFIED BY '{Password}';
        USE shop;
        END
        exec {MariaDb} $flags --bind-address=127.0.0.1 --port={Port} --socket=$PWD/socket --skip-name-resolve \
            --init-file=$PWD/init.sql --ssl-cert=$PWD/cert --ssl-key=$PWD/key --max-allowed-packet=1G
        """;

    private string MySqlScript => $"""
        flags="--no-defaults --datadir=$PWD/data --tmpdir=$PWD --skip-log-bin --innodb-flush-method=nosync"
        {MySql} $flags --initialize-insecure
        cat - table.sql >init.sql <<END
        SET NAMES utf8mb4;
        CREATE DATABASE shop;
        CREATE USER jay IDENTIFIED BY '{Password}';
        GRANT ALL ON *.* TO jay;
        USE shop;
        END
        exec {MySql} $flags --bind-address=127.0.0.1 --port={Port} --socket=$PWD/socket --skip-name-resolve \
            --mysqlx=off --init-file=$PWD/init.sql
        """;

    /// <summary>Starts the database unless it is running. Skips the test if the database is not installed.</summary>
    public async Task StartAsync()
    {
        if (_process is not null) return;
        (bool isInstalled, string script, string ready) = kind switch
        {
            "postgres" => (Postgres is not null, PostgresScript, "ready to accept connections"),
            "mariadb" => (File.Exists(MariaDb), MariaDbScript, "ready for connections"),
            "mysql" => (File.Exists(MySql), MySqlScript, "ready for connections"),
            _ => (File.Exists("/usr/bin/sqlite3"), "sqlite3 db <table.sql; echo ready; exec sleep 1h", "ready"),
        };
        Tier.Require(isInstalled, $"{PostgresFolder ?? kind} is not installed");
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(Path.Combine(_directory, "table.sql"), Table + "\n", cancellation);

        // The servers refuse to run as root.
        string shell = Environment.IsPrivilegedProcess
            ? "chown -R 65534 .; exec setpriv --reuid 65534 --regid 65534 --clear-groups --pdeathsig keep bash"
            : "exec bash";
        string[] command = [.. Host?.Prefix ?? [], "bash", "-ec", $"cd \"$0\"; {shell} -ec \"$1\"", _directory, script];
        _process = RunningProcess.Start(command[0], command[1..]);
        await _process.LineAsync(ready, cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        if (kind == "postgres" && _process is { HasExited: false })
        {
            Signals.SendInterrupt(_process.Id); // so that the server stops its children and frees its shared memory
            await _process.ExitAsync(CancellationToken.None);
        }

        if (_process is not null) await _process.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }
}
