using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>
/// A reserved range of virtual memory that initially reads as zeros. The operating system assigns physical memory on
/// first access.
/// </summary>
/// <remarks>
/// Lock-free readers may access any committed address at any time, even while the store is being disposed.
/// <see cref="DecommitAll"/> therefore releases the physical memory but keeps the addresses mapped. Only the finalizer
/// unmaps the range, once this object is unreachable. Code that uses <see cref="Start"/> must keep this object alive.
/// </remarks>
internal sealed unsafe class VirtualMemoryRange : SafeHandle
{
    /// <summary>
    /// The size of a huge page: 2 MiB. One TLB entry covers a huge page, instead of a normal page of 4 KiB.
    /// </summary>
    public const int HugePageBytes = 2 << 20;

    private long _committedLength;

    /// <summary>Reserves a range of virtual memory, and commits all of it.</summary>
    public VirtualMemoryRange(long length)
        : this(length, length)
    {
    }

    /// <summary>Reserves a range of virtual memory, and commits its start.</summary>
    /// <param name="length">The size of the range, in bytes.</param>
    /// <param name="committedLength">The initial <see cref="CommittedLength"/>.</param>
    /// <exception cref="IOException">The operating system could not reserve the range.</exception>
    public VirtualMemoryRange(long length, long committedLength)
        : base(IntPtr.Zero, ownsHandle: true)
    {
        Length = length;
        void* start =
            OperatingSystem.IsWindows() ? WindowsMemory.Reserve(MappedLength) : UnixMemory.Reserve(MappedLength);
        SetHandle((nint)start);
        Start = (byte*)(((nuint)start + HugePageBytes - 1) / HugePageBytes * HugePageBytes);
        if (start is null || !TryCommit(committedLength))
        {
            string reason = Marshal.GetLastPInvokeErrorMessage();
            throw new IOException($"Could not reserve {length} bytes of virtual memory: {reason}");
        }
    }

    /// <summary>The first address of the range, aligned to <see cref="HugePageBytes"/>.</summary>
    public byte* Start { get; }

    public long Length { get; }

    /// <summary>
    /// The number of bytes from <see cref="Start"/> that may be accessed. It never decreases. On Windows, an access
    /// beyond it ends the process.
    /// </summary>
    public long CommittedLength => Volatile.Read(ref _committedLength);

    public override bool IsInvalid => handle == IntPtr.Zero;

    /// <summary>Raises <see cref="CommittedLength"/> to <paramref name="length"/>. Calls must not overlap.</summary>
    /// <remarks>
    /// Ends the process if the machine is out of memory, as Linux does. An exception would leave a write half done.
    /// </remarks>
    public void Commit(long length)
    {
        if (TryCommit(length)) return;
        Environment.FailFast("Windows is out of memory. Lower Pinyon's memory budget, or enlarge the paging file.");
    }

    /// <summary>
    /// Releases the physical memory of the system pages that lie entirely within part of the range. Those pages stay
    /// accessible, and each reads as zeros or as its old content.
    /// </summary>
    /// <param name="offset">The start of the part, in bytes.</param>
    /// <param name="length">The length of the part, in bytes.</param>
    public void Decommit(long offset, long length)
    {
        // Round inward, because the kernel would round the length up and erase the data after the part. The system's
        // pages can be larger than a store's: some ARM64 kernels have pages of 16 or 64 KiB.
        long systemPageBytes = Environment.SystemPageSize;
        long first = (offset + systemPageBytes - 1) / systemPageBytes * systemPageBytes;
        long end = (offset + length) / systemPageBytes * systemPageBytes;
        if (end <= first) return;
        if (OperatingSystem.IsWindows()) WindowsMemory.Discard(Start + first, (nuint)(end - first));
        else UnixMemory.Discard(Start + first, (nuint)(end - first));
    }

    /// <summary>Advises Linux to back the range with transparent huge pages from now on.</summary>
    /// <remarks>
    /// The first 2 MiB are excluded, because a nearly empty store would otherwise use a whole huge page.
    /// </remarks>
    public void PreferHugePages()
    {
        if (!OperatingSystem.IsLinux() || Length <= HugePageBytes) return;
        UnixMemory.PreferHugePages(Start + HugePageBytes, (nuint)(Length - HugePageBytes));
    }

    /// <summary>Releases all physical memory of the range to the operating system. The addresses stay mapped.</summary>
    public void DecommitAll() => Decommit(0, OperatingSystem.IsWindows() ? CommittedLength : Length);

    private nuint MappedLength => (nuint)Length + HugePageBytes;

    protected override bool ReleaseHandle() => OperatingSystem.IsWindows()
        ? WindowsMemory.Release((void*)handle)
        : UnixMemory.Release((void*)handle, MappedLength);

    private bool TryCommit(long length)
    {
        if (length <= _committedLength) return true;
        nuint added = (nuint)(length - _committedLength);
        if (OperatingSystem.IsWindows() && !WindowsMemory.TryCommit(Start + _committedLength, added)) return false;
        Volatile.Write(ref _committedLength, length);
        return true;
    }
}
