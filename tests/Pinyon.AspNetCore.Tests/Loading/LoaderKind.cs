namespace Pinyon.AspNetCore.Tests.Loading;

/// <summary>The ways in which an application can supply a group's loader.</summary>
public enum LoaderKind
{
    Bytes,
    BatchOfBytes,
    ClassOfBytes,

    /// <summary>A loader of bytes that blocks its thread until it has its result.</summary>
    Blocking,

    Lambda,
    BatchLambda,
    TypedClass,

    /// <summary>A lambda whose objects have no equal copy, so that each reader loads them itself.</summary>
    Unshared,

    /// <summary>A lambda in a client, whose servers have no loader.</summary>
    Client,
}
