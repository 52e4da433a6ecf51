using System.Reflection;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests which processes count as a deployed application, which must configure a cluster.</summary>
public sealed class HostProcessTests
{
    [Theory]
    [InlineData("Shop", "Shop", true)]
    [InlineData("Renamed", "Shop", true)]
    [InlineData("Shop.Library", "Shop", true)]
    [InlineData("Shop", "UnknownTool", false)]
    [InlineData("ef", "ef", false)]
    [InlineData("efbundle", "efbundle", false)]
    [InlineData("GetDocument.Insider", "GetDocument.Insider", false)]
    public void A_tool_that_runs_the_startup_code_is_not_the_application(string name, string program, bool expected)
    {
        NamedAssembly shop = new("Shop", isProgram: true), library = new("Shop.Library", isProgram: false);
        NamedAssembly entry = program is "Shop" ? shop : new(program, isProgram: true);

        HostProcess.IsApplication(name, entry, [entry, shop, library]).ShouldBe(expected);
    }

    [Theory]
    [InlineData("testhost", "Microsoft.TestPlatform.CoreUtilities")]
    [InlineData("Shop.Tests", "Microsoft.Testing.Platform")]
    [InlineData("Shop.Tests", "xunit.v3.core")]
    [InlineData("ReSharperTestRunner", "nunit.framework")]
    public void A_test_that_builds_its_own_host_is_not_the_application(string program, string runner)
    {
        var entry = new NamedAssembly(program, isProgram: true);

        HostProcess.IsApplication(program, entry, [entry, new NamedAssembly(runner, isProgram: false)]).ShouldBeFalse();
    }

    private sealed class NamedAssembly(string name, bool isProgram) : Assembly
    {
        public override MethodInfo? EntryPoint => isProgram ? typeof(NamedAssembly).Assembly.EntryPoint : null;

        public override AssemblyName GetName() => new(name);
    }
}
