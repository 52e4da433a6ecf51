using Pinyon.Server.Loaders;
using Pinyon.Values;

namespace Pinyon.Server.Files;

/// <summary>One client's stream over one version of a file. It continues at its position after a failure.</summary>
/// <param name="range">The bytes from the client's first one to the end of the file.</param>
/// <param name="origin">The origin from the start of the download, which this stream releases.</param>
/// <param name="ended">Cancels the reads of this download. The stream disposes it.</param>
/// <param name="time">The clock for timeouts and retries.</param>
/// <param name="tasks">Observes the end of the reads that are running when the stream is disposed.</param>
internal sealed class FileDownload(
    FileRange range, SharedLoader origin, CancellationTokenSource ended, TimeProvider time, BackgroundTasks tasks)
    : ValueStream(range.Length)
{
    // The stream is a sequence of parts. Each comes from the first source that has it:
    //
    //   1. the head in the file's description
    //   2. the slices, unless the file may not be cached
    //   3. the origin itself, as one range up to the client's last byte
    //
    // A slice is missing if its owner's origin has another version. The download's own origin can still have the right
    // one, because the nodes' configurations can differ, and the group's may have changed since the download began.

    /// <summary>The attempts for one position. With their delays, they outlast the failover of a slice.</summary>
    private const int MaxAttempts = 10;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private Task<ValueStream>? _part;
    private Task _endCheck = Task.CompletedTask;
    private bool _hasLeftSlices;
    private bool _isDisposed;

    /// <summary>The position in the file after the client's last byte.</summary>
    public required long End { private get; init; }

    /// <summary>The first bytes of the file, as far as they are to be used.</summary>
    public required ReadOnlyMemory<byte> Head { private get; init; }

    /// <summary>The reader of the slices, which this stream disposes, or null if the file is not cached.</summary>
    public required SliceReader? Slices { private get; init; }

    /// <summary>Whether the origin may be asked for the bytes that are not cached.</summary>
    public required bool MayLoad { private get; init; }

    /// <summary>Is called when the origin no longer has this version, before the download fails.</summary>
    public required Func<Task> OnChanged { private get; init; }

    /// <summary>Is true because the download limits its own memory, and survives the loss of a slice.</summary>
    public override bool IsInStore => true;

    /// <summary>Waits for the first bytes without a retry, while a failure can still get a status.</summary>
    /// <param name="checksEnd">
    /// Whether to wait for the last slice too. A download that has ended early leaves only the first slices cached. If
    /// the file has changed since, they would be sent before an abort, and a client that resumes would mix two files.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="FileChangedException">The file must be described again.</exception>
    public async Task StartAsync(bool checksEnd, CancellationToken cancellationToken)
    {
        Task first = GetPart();
        if (checksEnd && Slices is not null) _endCheck = CheckEndAsync(Slices);
        await first.WaitAsync(cancellationToken);
        await _endCheck.WaitAsync(cancellationToken);
    }

    protected override async ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                ValueStream part = await GetPart().WaitAsync(cancellationToken);
                return await part.ReadAsync(destination, cancellationToken);
            }
            catch (Exception error) when (error is CacheException or (IOException and not FileChangedException))
            {
                if (attempt == MaxAttempts) throw new IOException(error.Message, error);
                ClosePart();
            }

            // A slice that a slow client has lost can be opened again at once.
            if (attempt > 1) await Task.Delay(RetryDelay * (1 << (attempt - 1)), time, cancellationToken);
        }
    }

    protected override int SendNextTo(IByteSink sink, int count) =>
        GetPart() is { IsCompletedSuccessfully: true, Result: var part } ? part.SendTo(sink, count) : 0;

    protected override void Dispose(bool disposing)
    {
        if (!Interlocked.Exchange(ref _isDisposed, true)) tasks.Observe(CloseAsync());
        base.Dispose(disposing);
    }

    private Task<ValueStream> GetPart()
    {
        if (_part is { IsCompletedSuccessfully: true, Result: var part } && part.Position == part.Length) ClosePart();
        return _part ??= OpenPartAsync(range.Start + Position);
    }

    private async Task<ValueStream> OpenPartAsync(long position)
    {
        if (position < Head.Length) return new MemoryValueStream(Head[(int)position..]);
        if (Slices is not null && !_hasLeftSlices)
        {
            if (await Slices.OpenAsync(position) is { } slice) return slice;
            _hasLeftSlices = true;
        }

        return await OpenOriginAsync(position);
    }

    private async Task CheckEndAsync(SliceReader slices)
    {
        if (!await slices.ExistsAsync(End - 1)) await (await OpenOriginAsync(End - 1)).DisposeAsync();
    }

    private async Task<ValueStream> OpenOriginAsync(long position)
    {
        if (!MayLoad) throw new FileChangedException("A slice is not cached, and the read may not load it");
        FileRange rest = range with { Start = position, End = End };
        if (await OriginStream.OpenAsync(origin, rest, time, ended.Token) is { } direct) return direct;
        await OnChanged();
        throw new FileChangedException();
    }

    private void ClosePart()
    {
        if (_part is { IsCompletedSuccessfully: true, Result: var part }) part.Dispose();
        _part = null;
    }

    private async Task CloseAsync()
    {
        using (ended)
        {
            await ended.CancelAsync();
            if (_part is Task opening) await opening.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _endCheck.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            ClosePart();
            if (Slices is not null) await Slices.DisposeAsync();
            origin.Release();
        }
    }
}
