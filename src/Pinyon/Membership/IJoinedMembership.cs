namespace Pinyon;

/// <summary>A source in which this node takes part itself, and that is not only a list.</summary>
/// <remarks>A host joins when the port of members is open, and leaves before it closes.</remarks>
public interface IJoinedMembership : IMembership
{
    /// <summary>Cancelled when another node has this node's name and answers: this one has to stop.</summary>
    CancellationToken NameTaken { get; }

    /// <summary>Waits until the other members are known, at most 5 s; then this node goes on with those that it has,
    /// and keeps looking.</summary>
    /// <exception cref="NameTakenException">Another node has this node's name.</exception>
    Task JoinAsync(CancellationToken cancellationToken = default);

    /// <summary>Says that this node goes. It owns nothing from then on, and still forwards requests.</summary>
    Task LeaveAsync();
}
