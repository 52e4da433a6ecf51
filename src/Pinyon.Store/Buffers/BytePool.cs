using System.Buffers;
using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Store.Buffers;

/// <summary>Rents byte arrays from <see cref="ArrayPool{T}.Shared"/>, and poisons them in the stress tests.</summary>
[SuppressMessage("ApiDesign", "RS0030", Justification = "This class replaces the banned property.")]
internal static class BytePool
{
    /// <inheritdoc cref="ArrayPool{T}.Shared"/>
    public static ArrayPool<byte> Shared => Poison.Wrap(ArrayPool<byte>.Shared);
}
