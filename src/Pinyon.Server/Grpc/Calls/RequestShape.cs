using System.Runtime.InteropServices;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>The size of a request message after parsing, as <see cref="RequestInspector"/> predicts it.</summary>
/// <param name="Keys">The number of keys or items of a batch.</param>
/// <param name="ObjectBytes">The memory for the message's objects and strings, without its keys and values.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RequestShape(int Keys, long ObjectBytes);
