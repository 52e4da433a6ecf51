using System.Diagnostics;
using Microsoft.Extensions.Logging.Testing;
using Pinyon.Store.Pages;

namespace Pinyon.Stress.Tests;

/// <summary>Tests that the assertions and the poison, on which the other tests rely, can fail a test.</summary>
public sealed class InvariantTests
{
    private const string MistakeVariable = "PINYON_MISTAKE";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("double return", "An array is returned once")]
    [InlineData("double free", "A block is freed once")]
    [InlineData("foreign page", "A shard owns each page that it touches")]
    [InlineData("lock order", "No lock of the rank Key is taken under one of Shard")]
    [InlineData("log under lock", "runs under a lock")]
    public async Task A_violation_that_another_thread_catches_fails_the_test(string mistake, string invariant)
    {
        RunningProcess tests = Program.Start(
            $"{MistakeVariable}={mistake}", "-noColor", "-method", $"*{nameof(Freed_memory_is_overwritten)}");

        int exitCode = await tests.ExitAsync(Token);
        Exception? disposal = await Record.ExceptionAsync(() => tests.DisposeAsync().AsTask());

        exitCode.ShouldNotBe(0);
        tests.Output.ShouldContain($"{nameof(Freed_memory_is_overwritten)} [FAIL]");
        disposal.ShouldNotBeNull("a violation in a child process fails the parent's test");
        disposal.Message.ShouldContain(invariant);
    }

    // In the child process of the test above, this test also makes a mistake, and hides its exception.
    [Fact]
    public async Task Freed_memory_is_overwritten()
    {
        const int PageBytes = 4096;
        var classes = new SizeClasses(PageBytes, 4);
        var region = new PageRegion(4, PageBytes);
        var allocator = new SlabAllocator(new PageSource(region, 1), classes, 2);
        var neighbor = new SlabAllocator(new PageSource(region, 2), classes, 2);
        uint[] blocks = [.. Enumerable.Range(0, 3).Select(_ => allocator.Allocate(0))];
        byte[] array = BytePool.Shared.Rent(100);
        Array.Clear(array);

        allocator.Free(blocks[0]);
        allocator.Free(blocks[1]);
        BytePool.Shared.Return(array);

        array.ShouldNotContain((byte)0);
        Action? mistake = Environment.GetEnvironmentVariable(MistakeVariable) switch
        {
            "double return" => () => BytePool.Shared.Return(array),
            "double free" => () => allocator.Free(blocks[0]),
            "foreign page" => () => neighbor.Free(blocks[2]),
            "lock order" => () => RunUnderShardLock(() => new OrderedLock(LockRank.Key).Enter().Dispose()),
            "log under lock" => () => RunUnderShardLock(() => BackgroundTasks.BackgroundTaskFailed(
                new NonThrowingLogger(new FakeLogger()), new InvalidOperationException())),
            _ => null,
        };
        if (mistake is not null) await Task.Run(() => Should.Throw<UnreachableException>(mistake), Token);
    }

    private static void RunUnderShardLock(Action action)
    {
        using (new OrderedLock(LockRank.Shard).Enter()) action();
    }
}
