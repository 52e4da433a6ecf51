using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Every command of the page on downloads and build caches does what the page shows.</summary>
public sealed class DownloadsPageTests
{
    private const string Page = "server/downloads.md";
    private const string Bazel = "Bazel";

    /// <summary>
    /// Creates a workspace with one action. Bazel's built-in repository would download a dozen modules, so an empty one
    /// replaces it, and the registry is a local folder.
    /// </summary>
    private const string CreateWorkspace = """
        mkdir -p workspace/{tools,registry}
        echo 'module(name = "bazel_tools")' >workspace/tools/MODULE.bazel
        touch workspace/MODULE.bazel
        cat >workspace/greeting.bzl <<'END'
        def _greet(ctx):
            out = ctx.actions.declare_file("hello.txt")
            ctx.actions.run_shell(outputs = [out], command = "echo hello >" + out.path)
            return DefaultInfo(files = depset([out]))
        greeting = rule(_greet)
        END
        cat >workspace/BUILD <<'END'
        load(":greeting.bzl", "greeting")
        platform(name = "host")
        greeting(name = "hello")
        END
        cat >workspace/.bazelrc <<END
        startup --output_base=$PWD/bazel-output
        common --registry=file://$PWD/workspace/registry --override_repository=bazel_tools=$PWD/workspace/tools
        common --incompatible_autoload_externally=
        build --host_platform=//:host --platforms=//:host
        END

        # The page's temporary directory is this workspace.
        workspace=$PWD/workspace
        mktemp() { echo "$workspace"; }
        """;

    [Fact]
    public Task The_download_cache_and_ccache_print_the_documented_output()
    {
        Tier.RequireProgram("busybox");
        Tier.RequireProgram("ccache");
        Tier.RequireProgram("gcc");
        var page = new GuidePage(Page) { ShowsErrors = true };
        return page.TypeAsync(page.Titles.Where(title => title is not Bazel));
    }

    [Fact]
    [Trait("Tier", "full")]
    public Task Bazel_takes_its_outputs_from_the_cache()
    {
        Tier.RequireProgram("busybox");
        Tier.RequireProgram("bazel");
        return new GuidePage(Page) { ShowsErrors = true, Preparation = CreateWorkspace }.TypeAsync(Bazel);
    }
}
