using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// Runs the commands of one session, and writes their replies in order. The connection has already resolved each
/// command and checked its arity and permissions.
/// </summary>
internal interface ICommandExecutor : IDisposable
{
    /// <summary>Whether an accepted command has not written its reply yet.</summary>
    bool HasPending { get; }

    /// <summary>Announces a <see cref="CommandWindow"/> of several commands, with the hashes of their keys.</summary>
    void BeginWindow(ReadOnlySpan<ulong> keyHashes)
    {
    }

    /// <summary>Ends the window that <see cref="BeginWindow"/> has announced, before anything is awaited.</summary>
    void EndWindow()
    {
    }

    /// <summary>Runs a command at once, or copies and queues it. This method must not block.</summary>
    /// <returns>
    /// False if the command has to wait for the pending ones. The connection then awaits <see cref="CompleteAsync"/>
    /// and offers the command again.
    /// </returns>
    bool TryExecute(Command command, in CommandArguments arguments, RespWriter output);

    /// <summary>Writes the error of a command that the connection has refused. No command is pending.</summary>
    /// <param name="command">The command's row, or null if the command is unknown or has the wrong arity.</param>
    /// <param name="error">The error reply.</param>
    /// <param name="output">The connection's output.</param>
    void Reject(Command? command, string error, RespWriter output);

    /// <summary>
    /// Completes all pending commands and writes their replies. Nothing else uses the executor or
    /// <paramref name="output"/> meanwhile. An exception closes the connection.
    /// </summary>
    ValueTask CompleteAsync(RespWriter output);
}
