namespace Pinyon.Loading;

/// <summary>A loader call's request for a permit from the <see cref="LoadLimiter"/>, whose lock guards it.</summary>
internal sealed class LoadPermitRequest
{
    public LoadPermitRequest() => Node = new LinkedListNode<LoadPermitRequest>(this);

    public LinkedListNode<LoadPermitRequest> Node { get; }

    public required Action OnGranted { get; init; }

    public required Action OnRejected { get; init; }

    /// <summary>The monotonic time at which the last caller stops waiting, or null for a background load.</summary>
    public TimeSpan? Deadline { get; set; }

    /// <summary>The monotonic time at which the permit was requested.</summary>
    public TimeSpan RequestedAt { get; set; }

    /// <summary>The monotonic time at which the permit was granted.</summary>
    public TimeSpan GrantedAt { get; set; }
}
