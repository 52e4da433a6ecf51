namespace Pinyon.Views;

/// <summary>
/// The operations that the request path needs from the component that decides which slots are served.
/// </summary>
internal interface ISlotCoordinator
{
    /// <summary>Asks a member for its slots again, because a request suggests that they have changed.</summary>
    void Recheck(Member member);

    /// <summary>Publishes the slot states that follow from the events so far, such as a member's failure.</summary>
    Task PublishAsync();
}
