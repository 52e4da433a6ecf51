using System.Runtime.InteropServices;

namespace Pinyon.Store.Pages;

/// <summary>The region from which a shard rents its pages, and the shard's owner ID within that region.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PageSource(PageRegion Region, short Owner);
