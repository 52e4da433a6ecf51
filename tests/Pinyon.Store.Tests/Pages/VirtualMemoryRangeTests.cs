using Pinyon.Store.Pages;

namespace Pinyon.Store.Tests.Pages;

public sealed class VirtualMemoryRangeTests
{
    // A store's pages can be smaller than the system's: some ARM64 kernels have pages of 16 or 64 KiB.
    [Fact]
    public unsafe void Decommitting_part_of_an_OS_page_preserves_the_rest_of_the_page()
    {
        int systemPageBytes = Environment.SystemPageSize;
        using var range = new VirtualMemoryRange(2L * systemPageBytes);
        var bytes = new Span<byte>(range.Start, 2 * systemPageBytes);
        bytes.Fill(1);

        range.Decommit(0, systemPageBytes + systemPageBytes / 4);

        bytes[(systemPageBytes + systemPageBytes / 4)..].ContainsAnyExcept((byte)1).ShouldBeFalse();
        if (OperatingSystem.IsLinux()) bytes[0].ShouldBe((byte)0);
    }
}
