namespace Pinyon.Requests;

/// <summary>Says in which forms the caller of a read accepts its result.</summary>
internal enum ReadMode : byte
{
    /// <summary>The whole value is copied into memory.</summary>
    Copy,

    /// <summary>A value above 64 KB is returned as a stream, which the caller must dispose.</summary>
    Stream,

    /// <summary>Like <see cref="Stream"/>, and a file is returned as its description instead of an error.</summary>
    StreamOrFile,
}
