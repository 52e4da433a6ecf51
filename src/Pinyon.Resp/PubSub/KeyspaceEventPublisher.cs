using Pinyon.KeyEvents;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.PubSub;

/// <summary>Publishes the events of commands that run as procedures. The core reports all other changes.</summary>
internal sealed class KeyspaceEventPublisher(KeyspaceNotifier notifier) : IKeyspaceObserver
{
    public bool Wants(KeyspaceEvent keyspaceEvent) => notifier.Classes.Has(keyspaceEvent.Class);

    public void OnEvent(string group, KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key) =>
        notifier.Notify(group, keyspaceEvent.Name, keyspaceEvent.Class, key);
}
