using Pinyon.Server.Loaders;
using Pinyon.Values;

namespace Pinyon.Server.Files;

/// <summary>
/// A range of a file that passes from the origin to one client, without being cached. The load timeout limits each wait
/// for the origin.
/// </summary>
internal sealed class OriginStream : ValueStream
{
    private readonly SharedLoader _origin;
    private readonly CancellationTokenSource _silence;
    private readonly CancellationTokenRegistration _registration;
    private Stream? _body;
    private bool _isDisposed;

    private OriginStream(SharedLoader origin, long length, TimeProvider time, CancellationToken ended)
        : base(length)
    {
        _origin = origin;
        _silence = new CancellationTokenSource(origin.LoadTimeout, time);
        _registration = ended.Register(_silence.Cancel);
    }

    /// <summary>Returns null if the origin no longer has the range's version.</summary>
    /// <exception cref="OriginException">The origin fails, or too many clients are reading from it.</exception>
    public static async Task<ValueStream?> OpenAsync(
        SharedLoader origin, FileRange range, TimeProvider time, CancellationToken ended)
    {
        if (origin.Loader is not IFileOrigin files) return null;
        if (!await origin.TryBeginStreamAsync(ended)) throw new OriginException(LoadResult.Busy);

        var stream = new OriginStream(origin, range.Length, time, ended);
        try
        {
            stream._body = await files.OpenAsync(range, stream._silence.Token);
            stream._silence.CancelAfter(Timeout.InfiniteTimeSpan);
            return stream._body is null ? null : stream;
        }
        catch (OperationCanceledException) when (!ended.IsCancellationRequested)
        {
            throw new OriginException(LoadResult.TimedOut);
        }
        finally
        {
            if (stream._body is null) await stream.DisposeAsync();
        }
    }

    protected override async ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        await using CancellationTokenRegistration registration = cancellationToken.Register(_silence.Cancel);
        _silence.CancelAfter(_origin.LoadTimeout);
        try
        {
            int count = await _body!.ReadAsync(destination, _silence.Token);
            _silence.CancelAfter(Timeout.InfiniteTimeSpan);
            return count > 0 ? count : throw new EndOfStreamException($"{BodyReader.EndedEarly}.");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new OriginException(LoadResult.TimedOut);
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (Interlocked.Exchange(ref _isDisposed, true)) return;
        _body?.Dispose();
        _registration.Dispose();
        _silence.Dispose();
        _origin.EndStream();
        base.Dispose(disposing);
    }
}
