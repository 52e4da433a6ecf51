using System.Runtime.InteropServices;

namespace Pinyon.Resp.Codec;

/// <summary>The position of one argument within an encoded command, in bytes.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ArgumentRange(int Start, int Length);
