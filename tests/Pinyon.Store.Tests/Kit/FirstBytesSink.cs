namespace Pinyon.Store.Tests.Kit;

/// <summary>Reads as many bytes as its buffer takes.</summary>
internal struct FirstBytesSink(byte[] buffer) : IEntrySink
{
    public static bool AllowsTruncation => true;

    public readonly byte[] Buffer => buffer;

    public EntryInfo Info { get; private set; }

    public readonly Span<byte> Reserve(scoped in EntryInfo info) => buffer;

    public void Commit(scoped in EntryInfo info) => Info = info;
}
