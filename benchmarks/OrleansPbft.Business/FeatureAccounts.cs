namespace OrleansPbft.Business;

// Events, changes, a history and an index belong to a grain's class, so each needs its own class of accounts.

public interface IWatchedAccount : IPayable, IReplicatedGrain, IGrainWithIntegerKey;

public interface IProjectedAccount : IPayable, IReplicatedGrain, IGrainWithIntegerKey;

public interface IRecordedAccount : IPayable, IReplicatedGrain, IGrainWithIntegerKey;

public interface IIndexedAccount : IPayable, IReplicatedGrain, IGrainWithIntegerKey;

public interface IFullAccount : IPayable, IReplicatedGrain, IGrainWithIntegerKey;

public sealed record Paid(int Teller, int Amount);

[AllowRead(GrainData.Events)]
public sealed class WatchedAccount : AccountBase, IWatchedAccount
{
    protected override void OnPaid(int teller, int amount) => Publish(new Paid(teller, amount));
}

[AllowRead(GrainData.Changes)]
public sealed class ProjectedAccount : AccountBase, IProjectedAccount;

[KeepHistory]
[AllowRead(GrainData.State | GrainData.History)]
public sealed class RecordedAccount : AccountBase, IRecordedAccount;

[AllowRead(GrainData.Keys | GrainData.State)]
public sealed class IndexedAccount : AccountBase, IIndexedAccount
{
    [Indexed]
    public long ByBalance => Cents;
}

[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History | GrainData.Changes)]
public sealed class FullAccount : AccountBase, IFullAccount
{
    [Indexed]
    public long ByBalance => Cents;

    protected override void OnPaid(int teller, int amount) => Publish(new Paid(teller, amount));
}
