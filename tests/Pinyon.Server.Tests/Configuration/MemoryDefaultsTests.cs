using Pinyon.Server.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Configuration;

public sealed class MemoryDefaultsTests
{
    private const long Megabyte = 1 << 20;

    [Theory]
    [InlineData(128)]
    [InlineData(256)]
    [InlineData(512)]
    [InlineData(4096)]
    public void Defaults_InAContainer_FitItsLimitTogether(long megabytes)
    {
        using var machine = new TestMachine { MemoryLimit = megabytes * Megabyte };

        ServerOptions options = machine.OptionsOf();

        long connectionBytes = options.MaxConnections * (32L << 10);
        long total = options.Node.MemoryBytes + options.MaxBodyBytes + options.Node.MaxInFlightBytes + connectionBytes;
        total.ShouldBeLessThan((megabytes - 92) * Megabyte);
        options.Node.MemoryBytes.ShouldBeGreaterThan((megabytes - 128) * Megabyte * 2 / 5);
        options.MaxBodyBytes.ShouldBeGreaterThan(5 * Megabyte);
        options.Warnings.ShouldBeEmpty();
    }

    [Theory]
    [InlineData(256)]
    [InlineData(1024)]
    public void LeaseWaiters_WithGrpc_LeaveCallsForTheLeaseHolders(long megabytes)
    {
        using var machine = new TestMachine { MemoryLimit = megabytes * Megabyte };

        MemoryPlan plan = machine.OptionsOf("--grpc", $"{Ports.Next()}").Node.MemoryPlan;

        plan.LeaseWaiters.ShouldBe(plan.GrpcCalls / 2);
    }

    [Fact]
    public void Defaults_BesideALargerBudget_AreLower()
    {
        using var machine = new TestMachine { MemoryLimit = 512 * Megabyte };

        machine.OptionsOf("--memory", "350MB").MaxBodyBytes.ShouldBeLessThan(machine.OptionsOf().MaxBodyBytes / 2);
    }

    [Theory]
    [InlineData("--memory", "100MB")]
    [InlineData("--max-body", "64MB")]
    [InlineData("--max-in-flight", "72MB")]
    public void Setting_ThatDoesNotFitTheContainer_IsWarnedAbout(string flag, string size)
    {
        using var machine = new TestMachine { MemoryLimit = 128 * Megabyte };

        machine.OptionsOf(flag, size).Warnings.ShouldHaveSingleItem().ShouldStartWith($"{flag} is {size}, which is");
    }
}
