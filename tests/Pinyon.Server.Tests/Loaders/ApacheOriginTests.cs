using System.IO.Compression;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Loads from a real Apache, which compresses text, and labels archives with their encoding.</summary>
[Trait("Tier", "integration")]
public sealed class ApacheOriginTests : IAsyncLifetime
{
    private const string Modules = "/usr/lib/apache2/modules";

    private static readonly string Page = string.Concat(Enumerable.Repeat("pine ", 100));

    private readonly TestMachine _machine = new();
    private readonly FakeTimeProvider _time = new(TimeProvider.System.GetUtcNow());
    private readonly int _port = Ports.Next();
    private RunningProcess? _apache;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        string apache = Tier.RequireProgram("/usr/sbin/apache2");
        using var archive = new MemoryStream();
        await using (var writer = new StreamWriter(new GZipStream(archive, CompressionMode.Compress)))
        {
            await writer.WriteAsync("tar");
        }

        string[] modules = ["mpm_prefork", "authz_core", "alias", "mime", "filter", "deflate", "headers"];
        _machine.WithFile("page.txt", Page).WithFile("a.tar.gz", archive.ToArray()).WithFile("login.txt", "Sign in");
        _machine.WithFile("apache.conf", $$"""
            {{string.Join('\n', modules.Select(name => $"LoadModule {name}_module {Modules}/mod_{name}.so"))}}
            ServerName localhost
            Listen 127.0.0.1:{{_port}}
            PidFile apache.pid
            ErrorLog error.log
            KeepAlive Off
            DocumentRoot {{_machine.Directory}}
            TypesConfig /dev/null
            AddType text/plain .txt
            AddEncoding gzip .gz
            AddOutputFilterByType DEFLATE text/plain
            Redirect temp /expired/page.txt /login.txt
            <Files *.gz>
              Header set Cache-Control no-transform
            </Files>
            """);
        _apache = RunningProcess.Start(apache, "-X", "-d", _machine.Directory, "-f", "apache.conf");
        await Wait.UntilAsync(() => File.Exists($"{_machine.Directory}/apache.pid"));
    }

    public async ValueTask DisposeAsync()
    {
        if (_apache is not null) await _apache.DisposeAsync();
        _machine.Dispose();
    }

    [Theory]
    [InlineData("", CacheEntryStatus.Loaded)]
    [InlineData(";content-encoding=decode", CacheEntryStatus.Revalidated)]
    public async Task A_compressed_page_is_revalidated_with_the_option_that_the_problem_names(
        string options, CacheEntryStatus expected)
    {
        await using OriginNode node = Start(options);
        (await node.GetAsync("page.txt")).ShouldBe(Page);
        _time.Advance(TimeSpan.FromSeconds(70));

        (await node.Group.GetAsync("page.txt", Cancellation)).ShouldNotBeNull().Status.ShouldBe(expected);

        node.Problems.Select(problem => problem.Message.Contains("content-encoding=decode"))
            .ShouldBe(options is "" ? [true] : []);
    }

    [Fact]
    public async Task An_archive_fails_until_the_group_keeps_or_decodes_its_bytes()
    {
        await using OriginNode plain = Start("");
        await using OriginNode keeping = Start(";content-encoding=keep");
        await using OriginNode decoding = Start(";content-encoding=decode");

        (await plain.GetErrorAsync("a.tar.gz")).ShouldContain("content-encoding=keep");
        (await decoding.GetAsync("a.tar.gz")).ShouldBe("tar");
        (await keeping.GetAsync("page.txt")).ShouldBe(Page);
        (await keeping.Group.GetAsync("a.tar.gz", Cancellation)).ShouldNotBeNull().Bytes.ToArray()
            .ShouldBe(await File.ReadAllBytesAsync($"{_machine.Directory}/a.tar.gz", Cancellation));
    }

    [Fact]
    public async Task With_credentials_a_redirect_to_the_login_page_is_no_value()
    {
        await using OriginNode node = Start(";headers=Authorization: Bearer old");

        (await node.GetErrorAsync("expired/page.txt")).ShouldContain("redirect-targets");
    }

    private OriginNode Start(string options) => new($"http://127.0.0.1:{_port}/{{+key}}{options}", _time);
}
