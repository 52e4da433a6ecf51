using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>
/// The memory region from which a shard rents its pages, and the ID that marks pages in that region as owned by the
/// shard.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PageSource(PageRegion Region, short Owner);
