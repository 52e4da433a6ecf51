namespace Pinyon.Resp.Codec;

/// <summary>The version of the Redis protocol in which replies are encoded. A client selects it with HELLO.</summary>
internal enum RespProtocol : byte
{
    Resp2 = 2,
    Resp3 = 3,
}
