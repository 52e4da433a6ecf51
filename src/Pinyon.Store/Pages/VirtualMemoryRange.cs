using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>
/// A reserved range of virtual memory that initially reads as zeros. The operating system commits physical memory on
/// first access.
/// </summary>
/// <remarks>
/// Lock-free readers may access any address in the range at any time, even while the store is being disposed.
/// <see cref="DecommitAll"/> therefore releases the physical memory but keeps the addresses mapped. Only the finalizer
/// unmaps the range, once this object is unreachable. Code that uses <see cref="Start"/> must keep this object alive.
/// </remarks>
internal sealed unsafe class VirtualMemoryRange : SafeHandle
{
    /// <summary>
    /// The size of a huge page: 2 MiB. One TLB entry covers a huge page, instead of a normal page of 4 KiB.
    /// </summary>
    public const int HugePageBytes = 2 << 20;

    /// <summary>Reserves a range of virtual memory.</summary>
    /// <param name="length">The size of the range, in bytes.</param>
    /// <exception cref="IOException">The operating system could not reserve the range.</exception>
    public VirtualMemoryRange(long length)
        : base(IntPtr.Zero, ownsHandle: true)
    {
        Length = length;
        void* start = OperatingSystem.IsLinux() ? Map(MappedLength) : NativeMemory.AllocZeroed(MappedLength);
        SetHandle((nint)start);
        Start = (byte*)(((nuint)start + HugePageBytes - 1) / HugePageBytes * HugePageBytes);
    }

    /// <summary>The first address of the range, aligned to <see cref="HugePageBytes"/>.</summary>
    public byte* Start { get; }

    public long Length { get; }

    public override bool IsInvalid => handle == IntPtr.Zero;

    /// <summary>
    /// Releases the physical memory of the system pages that lie entirely within part of the range. On Linux, those
    /// pages then read as zeros. On other systems, this method does nothing.
    /// </summary>
    /// <param name="offset">The start of the part, in bytes.</param>
    /// <param name="length">The length of the part, in bytes.</param>
    public void Decommit(long offset, long length)
    {
        if (!OperatingSystem.IsLinux()) return;

        // Round inward, because the kernel would round the length up and erase the data after the part. The system's
        // pages can be larger than a store's: some ARM64 kernels have pages of 16 or 64 KiB.
        long systemPageBytes = Environment.SystemPageSize;
        long first = (offset + systemPageBytes - 1) / systemPageBytes * systemPageBytes;
        long end = (offset + length) / systemPageBytes * systemPageBytes;
        if (end > first) _ = LinuxMemory.Advise(Start + first, (nuint)(end - first), LinuxMemory.DontNeed);
    }

    /// <summary>Advises Linux to back the range with transparent huge pages from now on.</summary>
    /// <remarks>
    /// The first 2 MiB are excluded, because a nearly empty store would otherwise use a whole huge page.
    /// </remarks>
    public void PreferHugePages()
    {
        if (!OperatingSystem.IsLinux() || Length <= HugePageBytes) return;
        _ = LinuxMemory.Advise(Start + HugePageBytes, (nuint)(Length - HugePageBytes), LinuxMemory.HugePage);
    }

    /// <summary>Releases all physical memory of the range to the operating system. The addresses stay mapped.</summary>
    public void DecommitAll() => Decommit(0, Length);

    private nuint MappedLength => (nuint)Length + HugePageBytes;

    protected override bool ReleaseHandle()
    {
        if (OperatingSystem.IsLinux()) return LinuxMemory.Unmap((void*)handle, MappedLength) == 0;
        NativeMemory.Free((void*)handle);
        return true;
    }

    private static void* Map(nuint length)
    {
        void* start = LinuxMemory.Map(
            null, length, LinuxMemory.ReadWrite, LinuxMemory.PrivateAnonymousNoReserve, -1, 0);
        return start != LinuxMemory.Failed
            ? start
            : throw new IOException(
                $"Could not reserve {length} bytes of virtual memory (mmap error {Marshal.GetLastPInvokeError()}).");
    }
}
