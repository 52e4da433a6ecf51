namespace Pinyon.Resp.Tests.Harness;

/// <summary>Sends commands as one pipeline, and returns their replies. Arguments are separated by spaces.</summary>
internal delegate Task<RespReply[]> SendCommands(params string[] commands);
