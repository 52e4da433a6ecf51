using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Store.Pages;

/// <summary>
/// An array of 64-bit words outside the managed heap. It starts with zeros, and a page uses physical memory only once
/// it is written. A finalizer frees the memory.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Lock-free readers may outlive the owner's disposal.")]
internal sealed unsafe class NativeWords(long length)
{
    private readonly VirtualMemoryRange _memory = new(length * sizeof(ulong));

    public long Length => _memory.Length / sizeof(ulong);

    public ulong this[long index]
    {
        get
        {
            ulong word = *GetAddress(index);
            GC.KeepAlive(_memory);
            return word;
        }

        set
        {
            *GetAddress(index) = value;
            GC.KeepAlive(_memory);
        }
    }

    private ulong* GetAddress(long index)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((ulong)index, (ulong)Length, nameof(index));
        return (ulong*)_memory.Start + index;
    }
}
