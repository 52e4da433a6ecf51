namespace Pinyon.Store.Tests.Properties;

public enum OperationKind
{
    Read,
    Write,
    WriteDraft,
    Pin,
    Remove,
    Expire,
    RaiseWatermark,
    Tick,
    Scan,
}
