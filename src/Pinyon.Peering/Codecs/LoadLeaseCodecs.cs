using Pinyon.Messages;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: replaced version u64 | replaces any version u8 | accepts negative entry u8 | does not wait u8 | only
/// waits u8 | fixed duration ms i64.
/// </summary>
internal sealed class LoadLeaseRequestCodec : DetailCodec<LoadLeaseRequest>
{
    public override LoadLeaseRequest? Read(ref MessageReader message)
    {
        var request = new LoadLeaseRequest
        {
            ReplacedVersion = message.ReadUInt64(),
            ReplacesAnyVersion = message.ReadBoolean(),
            IsReadThrough = message.ReadBoolean(),
            DoesNotWait = message.ReadBoolean(),
            OnlyWaits = message.ReadBoolean(),
            FixedDuration = message.ReadInt64(),
        };
        return request.FixedDuration < 0 ? null : request;
    }

    protected override void Write(LoadLeaseRequest detail, ref MessageWriter message)
    {
        message.Write(detail.ReplacedVersion);
        message.Write(detail.ReplacesAnyVersion);
        message.Write(detail.IsReadThrough);
        message.Write(detail.DoesNotWait);
        message.Write(detail.OnlyWaits);
        message.Write(detail.FixedDuration);
    }
}

/// <summary>Wire format: token u64 | has entry u8 | has previous load failed u8.</summary>
internal sealed class LoadLeaseGrantCodec : DetailCodec<LoadLeaseGrant>
{
    public override LoadLeaseGrant? Read(ref MessageReader message) =>
        new(message.ReadUInt64(), HasEntry: message.ReadBoolean(), HasPreviousLoadFailed: message.ReadBoolean());

    protected override void Write(LoadLeaseGrant detail, ref MessageWriter message)
    {
        message.Write(detail.Token);
        message.Write(detail.HasEntry);
        message.Write(detail.HasPreviousLoadFailed);
    }
}

/// <summary>Wire format: token u64.</summary>
internal sealed class LoadLeaseRenewalCodec : DetailCodec<LoadLeaseRenewal>
{
    public override LoadLeaseRenewal? Read(ref MessageReader message) => new(message.ReadUInt64());

    protected override void Write(LoadLeaseRenewal detail, ref MessageWriter message) => message.Write(detail.Token);
}

/// <summary>Wire format: token u64 | has failed u8 | releases all waiters u8.</summary>
internal sealed class LoadLeaseReleaseCodec : DetailCodec<LoadLeaseRelease>
{
    public override LoadLeaseRelease? Read(ref MessageReader message) =>
        new(message.ReadUInt64(), HasFailed: message.ReadBoolean(), ReleasesAllWaiters: message.ReadBoolean());

    protected override void Write(LoadLeaseRelease detail, ref MessageWriter message)
    {
        message.Write(detail.Token);
        message.Write(detail.HasFailed);
        message.Write(detail.ReleasesAllWaiters);
    }
}

/// <summary>
/// Wire format: token u64 | is negative u8 | refresh after ms i64 | retention ms i64 | marks u8. With the mark of
/// protocol 4, these fields follow: stale-while-revalidate ms i64 | origin stamp u64.
/// </summary>
internal sealed class LoadLeaseWriteCodec : DetailCodec<LoadLeaseWrite>
{
    [Flags]
    private enum Marks : byte
    {
        None = 0,
        Expired = 1,
        Protocol4 = 2,
    }

    public override LoadLeaseWrite? Read(ref MessageReader message)
    {
        ulong token = message.ReadUInt64();
        bool isNegative = message.ReadBoolean();
        long refreshAfter = message.ReadInt64();
        long retention = message.ReadInt64();
        var marks = (Marks)message.ReadByte();
        var reload = new ReloadPolicy(refreshAfter, retention, marks.HasFlag(Marks.Expired))
        {
            StaleWhileRevalidate = marks.HasFlag(Marks.Protocol4) ? message.ReadInt64() : 0,
            OriginStamp = marks.HasFlag(Marks.Protocol4) ? message.ReadUInt64() : 0,
        };
        if (marks > (Marks.Expired | Marks.Protocol4)) return null;
        return (refreshAfter | retention | reload.StaleWhileRevalidate) < 0 ? null : new(token, isNegative, reload);
    }

    protected override void Write(LoadLeaseWrite detail, ref MessageWriter message)
    {
        ReloadPolicy reload = detail.Reload;
        Marks marks = (reload.IsExpired ? Marks.Expired : Marks.None)
            | (reload is { StaleWhileRevalidate: 0, OriginStamp: 0 } ? Marks.None : Marks.Protocol4);
        message.Write(detail.Token);
        message.Write(detail.IsNegative);
        message.Write(reload.RefreshAfter);
        message.Write(reload.Retention);
        message.Write((byte)marks);
        if (!marks.HasFlag(Marks.Protocol4)) return;

        message.Write(reload.StaleWhileRevalidate);
        message.Write(reload.OriginStamp);
    }
}
