namespace Pinyon.TestKit.Network;

/// <summary>One direction of a connection, whatever it carries.</summary>
internal interface IWay
{
    /// <summary>Whether anything arrives now; what does not, waits.</summary>
    bool IsOpen { get; set; }

    /// <summary>Whether its receiver has taken everything, or it was broken.</summary>
    bool IsOver { get; }

    /// <summary>Loses what is under way, and all that is sent from now on.</summary>
    /// <param name="fault">Why, if that is known.</param>
    void Break(Exception? fault = null);
}
