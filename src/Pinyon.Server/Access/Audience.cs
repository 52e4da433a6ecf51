namespace Pinyon.Server.Access;

/// <summary>Who is answered on the paths of a dialect, where clients have tokens.</summary>
internal enum Audience
{
    /// <summary>Who may read, and with other methods than GET and HEAD who may write.</summary>
    Clients,

    /// <summary>Who may write: on these paths GET changes something too.</summary>
    Writers,

    /// <summary>Who may see the cluster and change it.</summary>
    Operators,

    /// <summary>Strangers too. What they learn must be worth nothing.</summary>
    Everybody,
}
