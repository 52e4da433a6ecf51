using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Configuration;
using Pinyon.Server.Configuration;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Resp;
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
    public void The_default_budgets_together_fit_the_memory_limit_of_a_container(long megabytes)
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
    public void Lease_waiters_may_use_only_half_of_the_concurrent_gRPC_calls(long megabytes)
    {
        using var machine = new TestMachine { MemoryLimit = megabytes * Megabyte };

        MemoryPlan plan = machine.OptionsOf("--grpc", $"{Ports.Next()}").Node.MemoryPlan;

        plan.LeaseWaiters.ShouldBe(plan.GrpcCalls / 2);
    }

    // In smaller containers, the lower bounds of the shares exceed the working memory.
    [Theory]
    [InlineData(false, 184)]
    [InlineData(true, 236)]
    public void The_budgets_add_up_to_the_working_memory_in_containers_of_many_sizes(
        bool hasGrpcPort, long smallestMegabytes)
    {
        for (long limit = 128 * Megabyte; limit < 1L << 40; limit += limit / 100)
        {
            long entryBytes = MemoryPlan.GetServerEntryBytes(limit, availableBytes: limit);
            MemoryPlan plan = MemoryPlan.ForServer(limit, entryBytes) with { HasGrpcPort = hasGrpcPort };

            long clientBytes = (plan.ClientConnections * (44L << 10)) + (hasGrpcPort ? plan.GrpcCalls << 16 : 0);
            long keyBytes = (4 * plan.QueueBytes) + (2 * plan.WatchedKeyBytes);
            long total = clientBytes + plan.PeerBufferBytes + keyBytes + plan.RequestBytes;

            if (limit >= smallestMegabytes * Megabyte) total.ShouldBe(plan.WorkingBytes);
            total.ShouldBeLessThanOrEqualTo(plan.HeapBytes + (hasGrpcPort ? 12 * Megabyte : 0));
        }
    }

    [Theory]
    [InlineData(320, 1_000)]
    [InlineData(192, 200)]
    [InlineData(4096, 1_000)]
    public void The_heap_of_many_groups_is_taken_from_the_entries_and_the_working_memory(long megabytes, int groups)
    {
        long limit = megabytes * Megabyte;
        var few = MemoryPlan.ForServer(limit, MemoryPlan.GetServerEntryBytes(limit, limit));

        var many = MemoryPlan.ForServer(limit, MemoryPlan.GetServerEntryBytes(limit, limit, groups), groups);

        many.MaxGroups.ShouldBeGreaterThanOrEqualTo(groups);
        (many.HeapBytes - many.WorkingBytes).ShouldBeGreaterThan(groups * (128L << 10));
        (many.HeapBytes + many.EntryBytes).ShouldBe(few.HeapBytes + few.EntryBytes);
    }

    [Fact]
    public async Task All_front_ends_and_peer_connections_share_one_request_memory_budget()
    {
        using var machine = new TestMachine { MemoryLimit = 256 * Megabyte };
        ServerOptions options = machine.OptionsOf("--resp", $"{Ports.Next()}", "--grpc", $"{Ports.Next()}");
        await using WebApplication app = ServerHost.Build(options, TimeProvider.System);
        var bodies = app.Services.GetRequiredService<RequestBodyReader>();
        var batches = app.Services.GetRequiredService<BatchLimiter>();
        var resp = app.Services.GetRequiredService<RespHost>().Server;
        MemoryBudget[] parts =
        [
            resp.Buffers, resp.KeyMemory, resp.ValueMemory, resp.SubscriptionMemory, resp.Node.Budgets.RepliesSent,
            resp.Node.Atomic.Memory, resp.TransitMemory,
        ];

        const int Bytes = 100_000;
        long total = 0;
        while (bodies.TryReserve(Bytes, alreadyReserved: 0)) total += Bytes;
        while (batches.TryReserve(Bytes) is not null) total += Bytes;
        foreach (MemoryBudget part in parts)
        {
            while (part.TryReserve(Bytes)) total += Bytes;
        }

        long requestBytes = options.Node.MemoryPlan.RequestBytes;
        total.ShouldBeInRange(requestBytes * 3 / 4, requestBytes);
        parts.ShouldAllBe(part => part.UsedBytes > 0);
    }

    [Fact]
    public void The_concurrent_loads_of_an_SQL_group_fit_the_working_memory_at_the_default_value_size()
    {
        using var machine = new TestMachine { MemoryLimit = 128 * Megabyte };

        ServerOptions options = machine.OptionsOf("--groups", "users=sqlite:users.db;query=SELECT @key");

        ConfiguredGroup group = options.Groups.ShouldHaveSingleItem();
        long bytes = 4 * group.MaxValueBytes * group.Options.MaxConcurrentLoads;
        bytes.ShouldBe(options.Node.MemoryPlan.WorkingBytes);
    }

    [Fact]
    public void A_larger_cache_memory_budget_lowers_the_default_body_size_limit()
    {
        using var machine = new TestMachine { MemoryLimit = 512 * Megabyte };

        machine.OptionsOf("--memory", "350MB").MaxBodyBytes.ShouldBeLessThan(machine.OptionsOf().MaxBodyBytes / 2);
    }

    [Fact]
    public void Groups_that_do_not_fit_the_container_are_an_error_at_the_start()
    {
        using var machine = new TestMachine { MemoryLimit = 384 * Megabyte };
        string groups = string.Join(',', Enumerable.Range(1, 999).Select(i => $"g{i}"));

        machine.OptionsOf("--groups", groups).Node.MemoryBytes.ShouldBeLessThan(machine.OptionsOf().Node.MemoryBytes);
        machine.ErrorsOf("--groups", groups, "--memory", "120MB").ShouldHaveSingleItem().ShouldContain("1000 groups");
    }

    [Fact]
    public void A_few_dozen_groups_fit_beside_a_large_memory_budget()
    {
        using var machine = new TestMachine { MemoryLimit = 256 * Megabyte };
        string groups = string.Join(',', Enumerable.Range(1, 50).Select(i => $"g{i}"));

        machine.OptionsOf("--groups", groups, "--memory", "128MB").Node.MemoryBytes.ShouldBe(128 * Megabyte);
    }

    [Theory]
    [InlineData("--memory", "100MB")]
    [InlineData("--max-body", "64MB")]
    [InlineData("--max-in-flight", "72MB")]
    public void A_size_that_does_not_fit_the_container_causes_a_warning(string flag, string size)
    {
        using var machine = new TestMachine { MemoryLimit = 128 * Megabyte };

        machine.OptionsOf(flag, size).Warnings.ShouldHaveSingleItem().ShouldStartWith($"{flag} is {size}, which is");
    }
}
