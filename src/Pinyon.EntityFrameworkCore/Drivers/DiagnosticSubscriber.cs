using System.Diagnostics;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>Receives one event of a library's <see cref="DiagnosticListener"/>s, on the raising thread.</summary>
/// <param name="source">The name of the listeners.</param>
/// <param name="eventName">The name of the event.</param>
/// <param name="onEvent">Receives the event's payload.</param>
internal sealed class DiagnosticSubscriber(string source, string eventName, Action<object?> onEvent)
    : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>
{
    /// <summary>Returns false while the library need not create the event.</summary>
    public Func<bool> IsNeeded { get; init; } = static () => true;

    /// <summary>Subscribes to the present and future listeners.</summary>
    public IDisposable Subscribe() => DiagnosticListener.AllListeners.Subscribe(this);

    public void OnNext(DiagnosticListener value)
    {
        if (value.Name == source) value.Subscribe(this, name => name == eventName && IsNeeded());
    }

    // A listener also delivers the events that only other subscribers have asked for.
    public void OnNext(KeyValuePair<string, object?> value)
    {
        if (value.Key == eventName) onEvent(value.Value);
    }

    public void OnCompleted()
    {
    }

    public void OnError(Exception error)
    {
    }
}
