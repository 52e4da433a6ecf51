namespace Pinyon.TestKit.Network;

/// <summary>One direction of a simulated connection, independent of its message type.</summary>
internal interface ISimulatedChannel
{
    /// <summary>Whether messages are delivered now. While false, messages are held back.</summary>
    bool IsOpen { get; set; }

    /// <summary>Whether the receiver has read everything, or the channel is broken.</summary>
    bool IsOver { get; }

    /// <summary>Drops the messages in flight and all messages that are sent later.</summary>
    /// <param name="fault">The cause, if known.</param>
    void Break(Exception? fault = null);
}
